package star

import (
	"context"

	"nova/core"
	"nova/core/serve"
	"nova/core/transcript"
)

// SweepTokens deletes some expired access tokens from a cursor on, and returns where to go on.
func (s *Session) SweepTokens(ctx context.Context, cursor string) (next string, err error) {
	var m serve.SweepTokens
	err = s.runUntilDefinite(ctx, "delete expired tokens", transcript.Begin{Role: transcript.SweepTokens, Name: cursor}, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.SweepTokens{Cursor: cursor}
		return func(t core.Turn, _ *core.Env) core.Verdict { return m.Step(t) }
	})
	return m.Cursor, err
}
