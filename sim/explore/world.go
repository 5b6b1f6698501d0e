package explore

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/sim/world"
)

// SmallWorld describes what a search begins with: the actors, the contents of the
// metastore and the stores, and the faults that may strike.
type SmallWorld struct {
	Name        string
	About       string // what meets whom, in a sentence
	Dials       core.Dials
	Stores      core.Stores
	Dialect     world.Dialect
	Actors      []Actor
	Faults      FaultBudget
	CutSubset   int  // of up to so many writes in flight a cut lands every subset; of more only all, none, one, or all but one
	LastMoments bool // time also stops at the last moment at which a request in flight can land
	States      int  // how many a search with reduction must find

	start     core.Ms
	horizon   core.Ms
	initial   *world.World
	acks      []law.Ack
	inFlight  []sentRequest // requests that were sent before the world begins
	mayRemain []string      // for law 8: prefixes of rows and objects that no actor of this world removes
}

// sentRequest is a request that was sent before the world begins. It lands by until, or
// never.
type sentRequest struct {
	op    core.Op
	until core.Ms
}

// isAllowedToRemain reports whether a row or an object may be left at the end.
// The rows about a source stay as long as the marker that leads to its deletion.
func (w *SmallWorld) isAllowedToRemain(key string) bool {
	if kind, _, _ := strings.Cut(key, "/"); kind == "source" || kind == "unchecked" || kind == "checked" {
		return slices.Contains(w.mayRemain, trimMarkers) || slices.Contains(w.mayRemain, reapMarkers)
	}
	return slices.ContainsFunc(w.mayRemain, func(p string) bool { return strings.HasPrefix(key, p) })
}
