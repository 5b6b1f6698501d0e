package star

import (
	"context"

	"nova/core"
	"nova/core/serve"
	"nova/core/transcript"
)

// SweepTokens deletes some dead access tokens from a cursor on, and returns where to go on. See serve.SweepTokens.
func (s *Session) SweepTokens(ctx context.Context, cursor string, requiresTokens bool) (next string, err error) {
	var m serve.SweepTokens
	begin := transcript.Begin{Role: transcript.SweepTokens, Name: cursor, RequiresTokens: requiresTokens}
	err = s.runUntilDefinite(ctx, "delete dead tokens", begin, &m, func() func(core.Turn, *core.Env) core.Verdict {
		m = serve.SweepTokens{Cursor: cursor, RequiresTokens: requiresTokens}
		return func(t core.Turn, _ *core.Env) core.Verdict { return m.Step(t) }
	})
	return m.Cursor, err
}
