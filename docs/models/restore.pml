/* Keeping a Redlock lease while the servers restart empty, one after another. Once a majority has
 * confirmed a renewal, the holder restores its entry on the servers that lack it.
 *
 * Holder A has token 1. It renews at arbitrary times, ignores its deadline and may retry Acquire.
 * Its messages can be lost, and one restore per server can be delayed indefinitely. Client B
 * acquires as in redlock.pml with V 3. An entry expires after TTL ticks.
 *
 * RESTORE 0  never restore
 * RESTORE 1  restore where the lock is free, until the confirmed deadline; this is Piton's protocol
 * RESTORE 2  like 1, but overwrite another holder's entry
 * RESTORE 3  like 1, but before a majority has confirmed
 * RESTORE 4  like 1, but for a full TTL from when the message arrives
 * COUNTED    a restored entry counts as a vote when A retries Acquire
 * CRASH k    servers restart empty k times; repair is one step (redlock.pml has the details)
 * SPACED     a server restarts only between renewals, after one has reached every server
 *
 * Properties: tokens increase, A's token is not granted again after a greater one, and a restore
 * never displaces a holder. With SPACED or without CRASH, there is also one holder at a time, and
 * A cannot renew after a greater token has been issued.
 */
#ifndef RESTORE
#define RESTORE 1
#endif
#ifndef COUNTED
#define COUNTED 0
#endif
#ifndef CRASH
#define CRASH 2
#endif
#ifndef ONE
#if defined(SPACED) || CRASH == 0
#define ONE 1
#else
#define ONE 0
#endif
#endif
#ifndef TTL
#define TTL 2
#endif
#ifndef TIME
#define TIME 2
#endif
#ifndef R
#define R 2        /* renewals */
#endif
#ifndef C
#define C 1        /* acquisitions of B */
#endif
#define N 3
#define MAJ 2
#define A 1

byte now = 0;
byte own[N], ends[N], cnt[N], ep[N];
bool fmt[N], ack[N];        /* the server is initialized; its entry counts as a vote */
byte late[N];               /* expiry time in a delayed restore message, or 0 */
byte deadlineA, deadlineB;  /* ghost: lease deadlines */
byte issued = 1;            /* ghost: greatest token issued */
bool renewing;              /* ghost: a renewal is in flight */
bool everywhere = true;     /* ghost: the last renewal reached all servers; none restarted since */

inline put(k, until) {
  if
  :: fmt[k] && until > now && (own[k] == 0 || RESTORE == 2) ->
       assert(!(own[k] > A && deadlineB > now));
       own[k] = A; ends[k] = until; ack[k] = COUNTED;
       if :: cnt[k] == 0 -> cnt[k] = 1 :: else -> skip fi
  :: else -> skip
  fi
}

inline send(k, until) {
  if
  :: put(k, until)
  :: until > now -> late[k] = until
  fi
}

inline arrive(k) {
  if
  :: late[k] != 0 ->
#if RESTORE == 4
       put(k, now + TTL);
#else
       put(k, late[k]);
#endif
       late[k] = 0
  fi
}

inline repair(k) {
  j = 0; m = 0; e = 0;
  do
  :: j < N -> if :: j != k -> ep[j]++; if :: cnt[j] > m -> m = cnt[j] :: else -> skip fi; if :: ep[j] > e -> e = ep[j] :: else -> skip fi :: else -> skip fi; j++
  :: else -> break
  od;
  cnt[k] = m; ep[k] = e; fmt[k] = true; j = 0; m = 0; e = 0
}

proctype Holder() {
  byte r, s, k, n; byte at[N];      /* at: 1 + the time at which the server reported a free lock */
  do
  :: r < R ->
     atomic { r++; s = now; n = 0; k = 0; renewing = true }
     do
     :: k < N -> atomic {
          if
          :: own[k] == A -> ends[k] = now + TTL; n++
          :: own[k] == 0 && fmt[k] -> at[k] = now + 1;
#if RESTORE == 3
               send(k, now + TTL)
#endif
          :: skip
          fi; k++ }
     :: else -> break
     od;
     atomic { k = 0;
       if
       :: n >= MAJ && s + TTL > now ->
            assert(!ONE || issued == 1 && deadlineB <= now);
            deadlineA = s + TTL; n = 0;
            do
            :: k < N ->
#if RESTORE == 1 || RESTORE == 2 || RESTORE == 4
                 if :: at[k] > 0 -> send(k, at[k] - 1 + s + TTL - now) :: else -> skip fi;
#endif
                 if :: fmt[k] && (own[k] == A && ends[k] >= deadlineA || RESTORE == 0) -> n++ :: else -> skip fi; k++
            :: else -> break
            od;
            everywhere = (n == N)
       :: else -> skip
       fi; renewing = false; s = 0; n = 0; k = 0; do :: k < N -> at[k] = 0; k++ :: else -> break od; k = 0 }
  :: atomic { do :: k < N -> if :: own[k] == A && ack[k] -> n++ :: else -> skip fi; k++ :: else -> break od; /* retry Acquire */
              assert(n < MAJ || issued == 1); n = 0; k = 0 }
  :: r < R -> atomic { deadlineA = 0; do :: k < N -> if :: own[k] == A -> own[k] = 0; ends[k] = 0; ack[k] = false :: else -> skip fi; k++ :: else -> break od; /* release */
              k = 0; r = R }
  od
}

proctype Other() {
  byte r, s, k, n, t; byte got[N];  /* got: 1 + the epoch of the server's grant */
  do
  :: r < C ->
     atomic { r++; s = now }
     do /* phase 1 */
     :: k < N -> atomic {
          if
          :: own[k] == 0 && fmt[k] -> own[k] = A + r; ends[k] = now + TTL; ack[k] = false; cnt[k]++; got[k] = ep[k] + 1; n++;
               if :: cnt[k] > t -> t = cnt[k] :: else -> skip fi
          :: skip
          fi; k++ }
     :: else -> break
     od;
     if
     :: n >= MAJ ->
        atomic { k = 0; n = 0 }
        do /* phase 2 */
        :: k < N -> atomic {
             if
             :: fmt[k] && own[k] == A + r && got[k] == ep[k] + 1 -> n++; if :: cnt[k] < t -> cnt[k] = t :: else -> skip fi
             :: skip
             fi; k++ }
        :: else -> break
        od;
        atomic {
          if
          :: n >= MAJ && s + TTL > now -> assert(t > issued); issued = t; deadlineB = s + TTL; assert(!ONE || deadlineA <= now)
          :: else -> skip
          fi }
     :: else -> skip
     fi;
     atomic { deadlineB = 0; k = 0; /* release */
       do :: k < N -> if :: own[k] == A + r -> own[k] = 0; ends[k] = 0 :: else -> skip fi; k++ :: else -> break od;
       k = 0; do :: k < N -> got[k] = 0; k++ :: else -> break od; t = 0; n = 0; s = 0; k = 0 }
  od
}

proctype World() {
  byte c, j, m, e;
  do
  :: atomic { now < TIME -> now++; j = 0;
       do :: j < N -> if :: ends[j] <= now -> own[j] = 0; ends[j] = 0; ack[j] = false :: else -> skip fi;
            if :: late[j] <= now && RESTORE != 4 -> late[j] = 0 :: else -> skip fi; j++ :: else -> break od; j = 0;
       if :: deadlineA <= now -> deadlineA = 0 :: else -> skip fi; if :: deadlineB <= now -> deadlineB = 0 :: else -> skip fi }
  :: atomic {
#ifdef SPACED
       c < CRASH && everywhere && !renewing -> everywhere = false;
#else
       c < CRASH ->
#endif
       c++; if :: j = 0 :: j = 1 :: j = 2 fi;
       own[j] = 0; ends[j] = 0; cnt[j] = 0; ep[j] = 0; ack[j] = false; fmt[j] = false; j = 0 }
  :: atomic { !fmt[0] && fmt[1] && fmt[2] -> repair(0) }
  :: atomic { fmt[0] && !fmt[1] && fmt[2] -> repair(1) }
  :: atomic { fmt[0] && fmt[1] && !fmt[2] -> repair(2) }
  :: atomic { arrive(0) }
  :: atomic { arrive(1) }
  :: atomic { arrive(2) }
  od
}

init { atomic {
  byte q = 0;
  do :: q < N -> fmt[q] = true; own[q] = A; ends[q] = TTL; cnt[q] = 1; ack[q] = true; q++ :: else -> break od;
  deadlineA = TTL;
  run Holder(); run Other(); run World()
} }
