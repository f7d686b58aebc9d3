// Package bench compares Piton with other locks and with the bare client commands (the baseline),
// interleaved in one run. "make bench" writes the results to docs/benchmarks.md. Without flags the
// tests run one short round, to keep the benchmarks working.
package bench
