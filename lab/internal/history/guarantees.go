package history

// A Guarantee is a property that [Check] verifies.
type Guarantee struct {
	Name, Text  string
	untested    string // the reason to give if a history never exercises it
	usesJournal bool   // an inconsistent journal makes it undecidable
	check       func(*lockHistory, *Finding)
}

// Guarantees lists the guarantees of docs/guarantees.md that a history can show, preceded by
// NoLostUpdate, which is their purpose.
var Guarantees = []Guarantee{
	{
		Name: "NoLostUpdate", check: checkNoLostUpdate, usesJournal: true,
		Text:     "No write replaces a value its worker did not read, and no acknowledged write is missing.",
		untested: "nothing was written",
	},
	{
		Name: "StorageDecides", check: checkStorageDecides, usesJournal: true,
		Text:     "Once a newer lease is in use, storage accepts no write from an older one.",
		untested: "nothing was written",
	},
	{
		Name: "NoReadHole", check: checkNoReadHole, usesJournal: true,
		Text:     "No earlier holder changes a value between a holder's read and its write.",
		untested: "nothing was written",
	},
	{
		Name: "UnknownIsNotNo", check: checkUnknownIsNotNo, usesJournal: true,
		Text:     "A write reported as rejected did not commit.",
		untested: "no write was rejected",
	},
	{
		Name: "OneHolderPerToken", check: checkOneHolderPerToken, usesJournal: true,
		Text:     "Storage accepts each token from only one holder.",
		untested: "storage saw no token",
	},
	{
		Name: "SealedBeforeUse", check: checkSealedBeforeUse,
		Text:     "Every storage records a lease's token before the lease is used.",
		untested: "no storage was sealed",
	},
	{
		Name: "TokenGrows", check: checkTokenGrows,
		Text:     "Each token is greater than all earlier ones.",
		untested: "no two tokens were granted in sequence",
	},
	{
		Name: "TokenHeals", check: checkTokenHeals,
		Text:     "After the coordinator loses data, new leases have tokens above the high-water mark.",
		untested: "the coordinator lost no sealed token",
	},
	{
		Name: "LostBeforeExpired", check: checkLostBeforeExpired,
		Text:     "No worker considers its lease valid after the next one is granted.",
		untested: "no worker checked its lease",
	},
	{
		Name: "LostIsFinal", check: checkLostIsFinal,
		Text:     "A lost lease never becomes valid again.",
		untested: "no lease was lost",
	},
	{
		Name: "ReleaseAfterWork", check: checkReleaseAfterWork,
		Text:     "A lease is released only after its work returns.",
		untested: "no lease was released",
	},
}
