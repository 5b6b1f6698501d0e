// Package checks is the laws of a run (docs/internals/simulator.md), as far as they need more than the
// world at one instant. Judge holds a run to package core/law, which judges as nova verify
// does, and beside it to what only a simulator knows:
//
//	Ledger      what clients were told is safe: law 3
//	graces.go   what each reap-check was dated by: law 4
//	immutable   which bytes stood under a key: law 6
//	Budget      what a process has in flight: law 7
package checks
