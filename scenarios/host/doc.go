// Package host runs the processes of production in the simulator's world: stars that send
// clients on to each other, auditors, the HTTP interface and its client, prod/s3store over
// connections in memory, and a metastore, all over sim/world, inside a bubble of
// testing/synctest. A minute of a cluster's life takes a second.
//
// The network between them loses, delays and breaks things, by seed; processes are
// killed and frozen; stores go away, hang and refuse (network.go, life.go); the
// metastore is lost and restored, or set back (disaster.go). Two
// judges look on: core/law after each change of the world, and a ledger of what
// clients were told (ledger.go). A goroutine that is left over fails the run.
//
// Fake time fixes when things happen, and not the order of goroutines: the same seed
// gives the same faults, and another run. So every run writes the journal of its
// machines' turns, and keeps it when it fails; see docs/incidents.md.
//
//	go test ./scenarios/host -runs 1000 -first 1 -for 20s
package host
