// Package drawing draws the life of an object: when the object stands, and which refs and markers
// name or watch it meanwhile. The simulator's page of a run and the console of a real cluster
// both hold the same script, so that what was learnt from one is read from the other.
package drawing

import _ "embed"

// Colors is the palette of a page, by day and by night. The script reads it.
//
//go:embed colors.css
var Colors string

// Script has the function drawLife. A page puts its own script behind it.
//
//go:embed life.js
var Script string

// Life is what the script draws. All positions are of one kind: the simulator counts events, the
// console milliseconds.
type Life struct {
	Lives    []Span  `json:"lives"` // a key that is deleted and put again has two
	Watchers []Watch `json:"watchers"`
}

// Span is one life of an object. To is -1 if the object still stands, and nobody knows for how long.
type Span struct {
	From int `json:"from"`
	To   int `json:"to"`
}

// Watch is one row that names or watches an object. To is -1 if the row still stands.
type Watch struct {
	Kind string `json:"kind"` // "ref", or what kind of marker it is
	Row  string `json:"row"`
	From int    `json:"from"`
	To   int    `json:"to"`
}
