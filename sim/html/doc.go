// Package html shows a run on one web page, in a single file. The page has a lane with the
// events of each actor, the life of each object with its watchers, and the verdicts of the
// laws. The file holds the data as JSON, and a script that draws them.
//
// The life of an object that the violation names is red where nothing watches it.
//
// Click an event for its step, and the process's state before and after it. Drag to pan, scroll to
// zoom, and filter by part of a key. The page opens at the violation, or else on the whole
// run, and lists the objects that exist in the part that is in view. A key that is deleted and put
// again has two lives.
//
// The page holds the whole run, up to PageEvents. It has the states of processes for 5,000 events:
// the last before the violation, or the first of a passing run. Its header says what it leaves out.
package html
