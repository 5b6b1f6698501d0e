// Package store is the object store of production. It maps the core's store
// operations onto a provider: S3, Google Cloud Storage or Azure Blob Storage (see
// prod/store/provider), or a Backend. Whether a server has what Nova needs, Probe finds
// out at the start of a process. Multipart uploads, copies and batches of deletes are
// S3's alone.
//
// # Outcomes
//
// outcome.go is the one table from errors to core.Outcome. Its rules: a temporary
// status is Unknown; otherwise a code counts before the status; Absent needs the
// code that says so, since a proxy's 404 says nothing of an object; a mutation is
// Refused only by a known answer about the request itself; everything else is
// Unknown (C5, C12, C13). Whoever waits for a store asks Fault.Unavailable.
//
// A success counts only if it is whole (whole.go). One that is empty, cut short or lacks a field is Unknown,
// or a second request supplies what it lacks. A field that some servers never send is required once the server has
// sent it (provider.Habit).
//
// Reads, deletes and pages of listings are repeated until their answer is definite (retry.go, listing.go).
//
// # Whose a bucket is
//
// The cluster's id stands before every key, so no key of a cluster can hold another's
// bytes. {id}/nova/cluster says whose the keys beside it are. A wrong bucket (another
// server at the address, a volume that is not mounted) would answer that everything is
// gone, so it must look like a store that is down:
//
//   - No connection carries a request before that object was read over it. So nothing
//     is written to a server that never had the bucket. A connection leads to the
//     store itself: proxies from the environment are not used.
//   - An answer that something is not there (an absent object, any listing, a delete
//     or an abort that is done) is believed after another look at the object that
//     began later, if none found a wrong bucket since the request was sent. One look at
//     a time serves all who wait.
//   - Once a look finds another object or none, every answer is Unknown until one
//     finds the right one again. Each change is one line in the log.
//
// Four things stay uncovered. What a server accepts after it has lost its bucket under
// a standing connection, and before the next look, is lost. A bucket that goes and comes
// back between two looks may have answered in between. A balancer that sends the
// requests of one connection to several servers can hide one that is wrong. And an
// older copy of the right bucket has the right object.
//
// # Requests that the store itself refuses when they are late
//
// A mutation's NotAfter is signed into its query (X-Amz-Date, X-Amz-Expires), so
// that a request which was held up on the way is refused by the server (G3).
// The resolution is one second: a request with less than a second left is not
// sent. Deletes and aborts name what never returns under its key, carry no bound
// and are signed in their headers. Azure checks the expiry of a SAS in the same way. Google
// checks nothing, so the process looks at its clock before it sends a body's last bytes.
//
// # Checksums
//
// Bodies go unsigned, and a Create announces the CRC-32C of its bytes, which the
// server checks; if it refuses or ignores that, their MD5. Parts announce none:
// a server that is given one at a part wants
// it at the complete as well, and refuses uploads that mix (facts of the field).
// Without TLS a part's ETag is compared with the MD5 of what was sent, if the probe
// found that the two agree. Azure always gets an MD5, and no server gets one for a body
// above maxMD5Body. A part that the server copies, or that splits a chunk, has no checksum
// on its way, so the auditor reads those chunks back before any ref names the object.
//
// # What particular servers do
//
// docs/stores.md tells users which servers work. These differences need nothing of them:
//
//   - A server that answers a PUT without an ETag, or a delete with another status than 204,
//     works. Each such request costs a second one that checks its effect.
//   - Ceph RGW 16 needs MD5s and single PUTs. The probe finds both out.
//   - R2 demands parts of equal size, so its host names turn single PUTs on.
//   - With versioning, Versity 1.8 refuses a conditional create over a delete marker, and so
//     fails one conformance case. Nova gives new objects new keys. But if somebody deletes a slot
//     of an open chain there, the chain's settlement can wait until the slot is put back.
//   - SeaweedFS 4.18 passes the probe and fails nova bucket check. Some listings omit keys, such as
//     one with the prefix "a" after the key "a/2", and a copy does not report a missing source as
//     such. Concurrent writers of one key wait for a lock, which delays a start by seconds and the
//     check by minutes.
//   - A directory bucket lists keys unsorted, so each page of a listing reads the whole prefix.
//     A verify or a decommission therefore slows down with the square of the number of slots.
package store
