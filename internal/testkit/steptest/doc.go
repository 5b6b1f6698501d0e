// Package steptest runs one component through steps that rapid draws, in simulated time. Only tests use it.
//
// A test gives the component neighbours in memory, which answer through Call. It adds its steps, and calls
// Run with its invariants. An invariant must hold in every order of goroutines. A Watch and a Coverage add the
// rules that hold for every component.
//
// A case also draws that order, its schedule. Under the runtime that make components builds, the seed thus decides
// the whole run. With plain go test and the race detector the seed gives the same draws, but Go chooses the order.
//
// make components finds every test that passes Property to rapid.Check. With TWICE=1 it runs each case twice, and the
// component must make the same calls. Begin each failure's message with the rule that is broken.
//
// Three general rules also check the code that you add to a component:
//
//   - A Watch requires that a component at rest equals a new one in every field, except for the statistics and caches
//     that the test names. Its contexts must have gained no callback or child, and a spurious wake-up must change nothing.
//   - With 300 cases or more, Cover fails the test if no case has chosen some option.
//   - A fault excuses a failure only for a minute, or for the time in Case.Recovery.
package steptest
