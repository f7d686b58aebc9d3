/* Fencing tokens from N independent Redis servers (Redlock).
 *
 * A key may expire on any server at any moment, up to EXP times, which covers clock errors and
 * paused clients. Each step on a server is one atomic script.
 *
 * Phase 1: lock a majority of servers and increment their counters. The token is the maximum.
 * Phase 2: write the token back to those counters. It is usable once a majority acknowledges.
 *
 * V 0      no phase 2
 * V 1      phase 2 is unconditional
 * V 2      phase 2 succeeds only where the client still holds the lock
 * V 3      like 2, and only if the server's epoch has not changed since phase 1. A server that
 *          lost its data cannot vote until Repair has run. This is Piton's protocol.
 * CRASH k  servers may restart empty k times
 * NONCE 0  a slow repair may install outdated values on a server that has crashed again
 *
 * Property: completed acquisitions have distinct tokens, and one that starts after another has
 * completed gets a greater token.
 *
 * This variant holds too, but has 28 million states and is left out of the tests:
 *   -DV=3 -DCRASH=2 -DREPAIRS=2 -DSAME -DSURE -DSKEWED -DEXP=0
 */
#ifndef V
#define V 2
#endif
#ifndef N
#define N 3
#endif
#define MAJ (N/2+1)
#ifndef C
#define C 2       /* clients */
#endif
#ifndef R
#define R 1       /* acquisitions per client */
#endif
#ifndef EXP
#define EXP 2
#endif
#ifndef CRASH
#define CRASH 0
#endif
#ifndef REPAIRS
#define REPAIRS 1 /* clients that repair */
#endif
#ifndef NONCE
#define NONCE 1   /* a repair tags the empty server first, and commits only if the tag survives */
#endif

/* Per server: lock holder, token counter, whether it is initialized, and epoch. */
byte own[N]; byte cnt[N]; bool fmt[N]; byte ep[N];
byte nonce[N];
byte nexto = 1;
byte issuedmax = 0;         /* ghost: largest token whose acquisition has completed */
bool used[24];              /* ghost: completed tokens */

proctype Client() {
  byte o, t, i, g, floor, r, e; bool got[N]; byte gep[N];
  r = 0;
  do
  :: r < R ->
    atomic { o = nexto; nexto++; floor = issuedmax; t = 0; g = 0; i = 0;
             do :: i < N -> got[i] = false; gep[i] = 0; i++ :: else -> break od; i = 0 }
    do /* phase 1, servers in index order, each may be skipped (message lost) */
    :: i < N ->
       atomic {
         if
         :: (own[i] == 0 && fmt[i]) -> own[i] = o; cnt[i]++; got[i] = true; gep[i] = ep[i]; g++;
              if :: cnt[i] > t -> t = cnt[i] :: else -> skip fi
         :: skip
         fi; i++ }
    :: else -> break
    od;
    if
    :: g < MAJ -> goto giveup
    :: else -> skip
    fi;
#if V > 0
    atomic { i = 0; g = 0 }
    do /* phase 2 */
    :: i < N ->
       atomic {
         if
#if V == 1
         :: (got[i] && fmt[i]) -> g++; if :: cnt[i] < t -> cnt[i] = t :: else -> skip fi
#elif V == 2
         :: (got[i] && fmt[i] && own[i] == o) -> g++; if :: cnt[i] < t -> cnt[i] = t :: else -> skip fi
#else
         :: (got[i] && fmt[i] && own[i] == o && ep[i] == gep[i]) -> g++; if :: cnt[i] < t -> cnt[i] = t :: else -> skip fi
#endif
         :: skip
         fi; i++ }
    :: else -> break
    od;
    if
    :: g < MAJ -> goto giveup
    :: else -> skip
    fi;
#endif
    atomic { /* acquisition complete: the token may be used from now on */
      assert(!used[t]); assert(t > floor); used[t] = true;
      if :: t > issuedmax -> issuedmax = t :: else -> skip fi }
giveup:
    atomic { i = 0; do :: i < N -> if :: own[i] == o -> own[i] = 0 :: else -> skip fi; got[i] = false; gep[i] = 0; i++ :: else -> break od; i = 0; o = 0; t = 0; g = 0; e = 0; floor = 0; r++ }
  :: else -> break
  od
}

proctype Env() {
  byte k = 0, c = 0, j;
  do
  :: atomic { k < EXP -> k++; select_: if :: own[0] != 0 -> own[0] = 0 :: own[1] != 0 -> own[1] = 0 :: own[2] != 0 -> own[2] = 0 :: else -> skip fi }
#if CRASH > 0
  :: atomic { c < CRASH -> c++;
#ifdef SAME
       j = 2;              /* always the same one, which keeps the search short */
#else
       if :: j = 0 :: j = 1 :: j = 2 fi;
#endif
       own[j] = 0; cnt[j] = 0; ep[j] = 0; nonce[j] = 0;
#if V == 3
       fmt[j] = false      /* the marker key is gone: the scripts refuse until repaired */
#endif
     }
#endif
  :: break
  od
}

#if V == 3
/* Initializes an empty server from the counters of a majority, and increments their epochs. */
proctype Repair(byte id) {
  byte j, i, n, m, ne;
  do
  :: atomic { if :: !fmt[0] -> j = 0 :: !fmt[1] -> j = 1 :: !fmt[2] -> j = 2 fi; nonce[j] = id; i = 0; n = 0; m = 0; ne = 0 }
     do
     :: i < N -> atomic {
          if
          :: (i != j && fmt[i]) -> ep[i]++; n++;
               if :: cnt[i] > m -> m = cnt[i] :: else -> skip fi;
               if :: ep[i] > ne -> ne = ep[i] :: else -> skip fi
#ifdef SURE
          :: else -> skip   /* no response is lost */
#else
          :: skip
#endif
          fi; i++ }
     :: else -> break
     od;
     if
     :: n >= MAJ -> atomic { if :: (!fmt[j] && (!NONCE || nonce[j] == id)) -> cnt[j] = m; ep[j] = ne; own[j] = 0; fmt[j] = true :: else -> skip fi }
     :: else -> skip
     fi;
     break
  od
}
#endif

init { atomic {
  byte q = 0;
  do :: q < N -> fmt[q] = true; q++ :: else -> break od; q = 0;
  do :: q < C -> run Client(); q++ :: else -> break od;
  /* servers may start with different counters (an earlier quorum was {0,1}) */
#ifdef SKEWED
  cnt[0] = 2; cnt[1] = 2; issuedmax = 2; used[2] = true;
#endif
  run Env();
#if V == 3
  q = 1;
  do :: q <= REPAIRS -> run Repair(q); q++ :: else -> break od;
#endif
} }
