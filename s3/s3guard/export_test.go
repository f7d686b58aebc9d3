package s3guard

import "time"

// Encode is how a lock's name is part of keys.
func Encode(name string) string { return encode(name, maxSegment) }

// KeptCommits is how many commits a manifest remembers.
const KeptCommits = keptCommits

// SetFreshFor sets for how long a transaction trusts its manifest, until reset.
func SetFreshFor(d time.Duration) (reset func()) {
	before := freshFor
	freshFor = d
	return func() { freshFor = before }
}
