package locktest

// A Guarantee is a property that every coordinator must have.
type Guarantee struct {
	Name string // as in docs/guarantees.md
	Text string // a short description

	scenarios []scenarioFunc

	// concurrent marks scenarios that spend most of their time waiting and can overlap.
	// The others load or wipe the server, so they run alone.
	concurrent bool
}

// Guarantees lists the guarantees that the suite checks, starting with those of single calls.
var Guarantees = []Guarantee{
	{
		Name: "IdempotentPerHolder",
		Text: "A holder that repeats its request gets the same grant with a fresh TTL, and a " +
			"token above the floor if it sets one.",
		scenarios:  []scenarioFunc{repeatedAcquireRestartsTTL, floorReplacesToken},
		concurrent: true,
	},
	{
		Name: "TokenGrows",
		Text: "For one lock, every token is greater than all earlier ones, across release, " +
			"expiry, break and clients.",
		scenarios:  []scenarioFunc{tokenGrows},
		concurrent: true,
	},
	{
		Name: "FloorIsHonoured",
		Text: "A token is above the requested floor and at most MaxToken. A request that cannot " +
			"be satisfied fails and changes nothing.",
		scenarios: []scenarioFunc{tokenExceedsFloor, invalidRequestsFail},
	},
	{
		Name: "RenewOnlyOwn",
		Text: "A renewal never revives an expired grant, recreates a missing one or touches " +
			"another holder's.",
		scenarios: []scenarioFunc{
			renewChecksFence,
			renewDoesNotRevive,
			refusedRenewDoesNotExtend,
			renewResetsHeartbeatAge,
		},
		concurrent: true,
	},
	{
		Name:      "ReleaseOnlyOwn",
		Text:      "A release never ends a newer grant, and is idempotent.",
		scenarios: []scenarioFunc{releaseChecksFence, breakChecksToken},
	},
	{
		Name: "NoSharedClock",
		Text: "Grants expire by the coordinator's clock: a crashed holder's lock becomes free " +
			"promptly after its TTL, and not before.",
		scenarios:  []scenarioFunc{expiresAfterTTL(1), expiresAfterTTL(2)},
		concurrent: true,
	},
	{
		Name: "OddNames",
		Text: "Lock names are opaque UTF-8 of 1 to 512 bytes, and different names are different " +
			"locks. Other names are rejected.",
		scenarios: []scenarioFunc{namesAreDistinct, namesAreValidated},
	},
	{
		Name:      "OneHolder",
		Text:      "A lock has one holder at a time, however many clients contend for it.",
		scenarios: []scenarioFunc{mutualExclusion},
	},
	{
		Name: "WakeUp",
		Text: "If the coordinator sends notifications, every watcher is notified when a lock is " +
			"released or broken.",
		scenarios: []scenarioFunc{watchersAreNotified},
	},
	{
		Name: "FirstComeFirstServed",
		Text: "If the coordinator has a queue, waiters are served in order of arrival. Waiters " +
			"that cancel, disconnect or freeze do not block the others.",
		scenarios: []scenarioFunc{
			waitersAreServedInOrder,
			departedWaitersAreSkipped,
			frozenWaiterIsSkipped,
			twoFrozenWaitersAreSkipped,
			expiryServesFirstWaiter,
		},
		concurrent: true,
	},
	{
		Name:      "SealedBeforeUse",
		Text:      "When Acquire returns, every attached guard has recorded the lease's fence.",
		scenarios: []scenarioFunc{sealedBeforeUse},
	},
	{
		Name: "TokenHeals",
		Text: "After the coordinator loses its data, the next lease still has a token above " +
			"everything a sealed storage has seen.",
		scenarios: []scenarioFunc{tokenHeals},
	},
	{
		Name: "UnknownIsNotNo",
		Text: "A request whose response was lost is retried under the same holder ID or cleaned " +
			"up. It is never reported as refused.",
		scenarios: []scenarioFunc{
			lostResponseIsRetried,
			abandonedGrantIsReleased,
			cancellationIsNotRefusal,
		},
		concurrent: true,
	},
	{
		Name: "LostBeforeExpired",
		Text: "The work's context is canceled before the lease can expire at the coordinator, " +
			"even if a renewal hangs.",
		scenarios:  []scenarioFunc{lostWhenRenewalsFail, lostWhenRenewalsHang},
		concurrent: true,
	},
	{
		Name:       "LostIsFinal",
		Text:       "A lease reported lost never becomes valid again. The next lease has a new token.",
		scenarios:  []scenarioFunc{lostIsFinal},
		concurrent: true,
	},
	{
		Name:      "ReleaseAfterWork",
		Text:      "The lock is released only after the work has returned.",
		scenarios: []scenarioFunc{releaseAfterWork},
	},
	{
		Name: "NothingLeft",
		Text: "Closed clients leave no goroutines, and single-use lock names leave no permanent " +
			"keys or rows. Cleanup spares held locks.",
		scenarios: []scenarioFunc{nothingLeft},
	},
}
