// Package mutants builds the program with deliberate bugs, and checks that the tests find them. CONTRIBUTING.md says
// how to add one.
//
// Each file of faults/planted is one mutant, written as edits of core, prod or internal. A build overlay applies the
// edits, so the source has no hook for them.
//
// # The file of a mutant
//
//	breaks: the rule that the mutant violates
//	law: 4
//	killed-by: seeds
//	--- core/duty/trimcheck.go TrimCheck.Step/trimDeleteSlots
//	the text to replace
//	--- becomes
//	the new text, which calls core.Planted()
//
// The text to replace must occur once in the named function, or in the case of it that follows the slash. Comments
// and line breaks are ignored. core.Planted returns true, and lets a run tell a mutant that was never reached from one
// that survived. A file may have several edits. A line "--- adds" after a file's name appends declarations to that
// file, but such a mutant needs a build of its own.
//
// The headers after breaks are:
//
//	law: 2 4                                    a seed or a model must violate one of these invariants
//	with: -effects 1000                         flags for the simulator
//	killed-by: seeds                            a seed of the simulator kills it; this is the default
//	killed-by: model order-trim                 a bounded model of sim/explore
//	killed-by: script finding-f9-a-busy-chain   a script of scenarios/golden
//	killed-by: host 75 200                      one of these seeds of make host, or another of their kinds
//	killed-by: test ./core/duty TestLateSlots   a Go test; flags for the test may follow, such as its seed
//
// killed-by may be repeated, and then each of the checks must fail.
//
// # What is checked
//
// make kills requires that every mutant is killed without the help of the guard. It also requires that the guard alone
// objects to nine in ten of the duties' mutants that violate invariant 1, 2 or 4.
//
// faults/kills.txt records a seed for each mutant that seeds must kill. If that seed misses, the test searches up to
// 2,000 others, beginning with those that have a similar theme, options and faults. For a host seed it searches 40 of
// the same kinds. Only a mutant that survives the search fails the test. faults/story-misses.txt lists the mutants
// whose story omits the mutated machine.
//
// make mutants is stricter: it requires a kill on each of three ranges of seeds.
//
// The mutant some-chains-have-no-marker tests the tools themselves. It must make some of fifty seeds fail, but not
// all. TestCanary then saves, replays and shrinks one of those failures.
package mutants
