// Package s3guard rejects writes from stale lock holders to objects in Amazon S3 or a
// compatible store. Attach a [Guard] with [piton.WithGuards] and write through [Guard.Tx].
// Any process can read with [Guard.Read], without the lock.
//
// # How it works
//
// S3 cannot compare tokens, but it can make a PUT conditional on an ETag. Each lock therefore
// has one mutable object, its manifest, which holds the high-water mark and maps names to
// immutable data objects:
//
//	PREFIX/manifest/LOCK                     the manifest, in JSON
//	PREFIX/data/LOCK/TOKEN-HOLDER-COMMIT.N   data
//	PREFIX/probe/RANDOM                      temporary, see Guard.Check
//
// Seals and commits replace the manifest with If-Match. A seal changes the ETag, so the open
// transactions of earlier holders can no longer commit. Requests that bypass this package are
// not fenced.
//
// # Requirements
//
// The store must support [conditional writes] and read-after-write consistency, which the guard
// checks on first use. The package is tested with versitygw 1.8.0, not with Amazon S3.
//
// The credentials need s3:GetObject, s3:PutObject and s3:DeleteObject on the prefix, and
// s3:ListBucket on the bucket. No lifecycle rule may expire current versions under the prefix.
//
// # Limits
//
// Every commit rewrites the manifest, which suits up to a few thousand names per lock. An object
// is at most 5 GB. Replaced objects stay until [Guard.Collect]; manifests stay forever.
//
// [conditional writes]: https://docs.aws.amazon.com/AmazonS3/latest/userguide/conditional-writes.html
package s3guard
