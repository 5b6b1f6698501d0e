package auditor

import (
	"log/slog"
	"testing"

	"nova/core"
	"nova/prod/driver"
)

// Go's HTTP client returns the cause of a cancellation.
func TestRequestsThatAStopEndsAreNoFailuresOfTheStore(t *testing.T) {
	var incidents driver.Incidents
	op := core.Delete(core.Obj{Store: "std", Key: "data/x"})
	for range 100 {
		incidents.Hear(slog.New(slog.DiscardHandler), &op, core.Reply{Outcome: core.Unknown}, errStopped)
	}
	if away := incidents.Away(); len(away) > 0 {
		t.Errorf("%v count as unavailable", away)
	}
}
