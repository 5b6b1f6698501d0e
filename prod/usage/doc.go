// Package usage tells operators what a cluster consumes: what fills etcd, how fast it grows, whether
// it is compacted, how many S3 requests are made, and what each basin stores and serves. Nothing but
// displays, alerts and the tenants' limit on stored bytes depends on it.
//
// Rates need a past, which a command that has just started lacks. So every star and auditor runs a
// Monitor, and keeps its latest Report in one leased row, which it writes every 15 seconds. The figures
// of clients are averages over a minute. Their latency is that of acknowledgements. Their errors are
// 429 and every 5xx but 501, also at the end of a session.
//
// # Stored bytes
//
// Stored bytes are measured on demand, at 1,000 rows a second on average. Up to about 100,000 streams
// and 200,000 waiting refs, a measurement is exact. Beyond that it estimates in two ways:
//
//   - Of more waiting refs, it reads each stream's settled refs and its first waiting ones, and skips
//     the rest. The skipped bytes follow from the stream's total if it was never trimmed, and otherwise
//     from the sizes of its first and last waiting records.
//   - Of more streams, it reads a sample: see Census. Basins of up to 500 streams are still measured in
//     full, in turn, about 5,000 streams each time. A basin that the sample misses keeps its last size.
package usage
