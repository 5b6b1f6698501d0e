package mirror

import (
	"context"
	"log/slog"
	"testing"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/prod/store"
)

// Servers may start while the source is listed.
func TestAGapIsNotJudgedByTheAnswerBeforeTheListing(t *testing.T) {
	call := func(_ context.Context, _ string, effect func() core.Reply) (core.Reply, error) { return effect(), nil }
	from, err := Connect(store.Config{Backend: &memstores.Directory{Name: "std", Call: call}}, "std")
	if err != nil {
		t.Fatal(err)
	}
	defer from.Endpoint().Close()
	c, questions := newCopier(from, "target", Options{Log: slog.New(slog.DiscardHandler)}), 0
	c.activity = func(context.Context) Activity { return ActivityUnknown }
	c.askStopped = func() bool { questions++; return questions == 1 }
	if err := c.noteStop(t.Context()); err != nil || !c.wasStopped || c.isStopped() {
		t.Errorf("stopped before the listing: %t, and at a gap: %t; %v", c.wasStopped, c.isStopped(), err)
	}
}
