// Package html shows a run on one web page, in a single file. The page has a lane with the
// events of each actor, the life of each object with its watchers, and the verdicts of the
// laws. The file holds the data as JSON, and a script that draws them.
//
// An object's life is red where nothing watches it.
//
// Click an event for its step, and the process's state before and after it. Drag to pan, scroll to
// zoom, and filter by part of a key. It shows the last 5,000 events before the violation, or the first
// 5,000 of a passing run, opened at the first fault or cut; the page says which. A key that is deleted
// and put again has two lives.
package html
