package driver

import "nova/core"

// Witness sees every turn of one machine; prod/journal writes them down. The goroutine
// that runs the machine calls the witness, so a witness must be fast, must not block
// and must not fail. The exchange x is used again for the next turn: a witness may keep
// only its immutable parts, which are strings and the slices of replies and operations.
type Witness interface {
	// Turn is called after each turn. x holds the time of the turn, its event (none in
	// the first turn), and the effects that the machine emitted.
	Turn(x *core.Exchange, first, done bool)
	// Panicked is called when the machine panicked in a turn. The process will end, so
	// this method alone may block.
	Panicked(x *core.Exchange, first bool, why any)
	// Ended is called last, with the error that Run returns.
	Ended(err error)
}
