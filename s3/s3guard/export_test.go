package s3guard

import "time"

// Encode returns the key segment for a lock name.
func Encode(name string) string { return encode(name, maxSegment) }

// KeptCommits is the number of commits in a manifest's history.
const KeptCommits = keptCommits

// SetFreshFor overrides how long a transaction uses its manifest without rereading it.
func SetFreshFor(d time.Duration) (reset func()) {
	before := freshFor
	freshFor = d
	return func() { freshFor = before }
}
