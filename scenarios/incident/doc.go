// Package incident tests the way from a bug in a running nova to a regression test
// (docs/internals/simulator.md). It compiles nova with mutants, so make kills runs it.
package incident
