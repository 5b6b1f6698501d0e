package gate

import (
	"context"
	"crypto/rand"
	"time"

	"nova/core"
	"nova/core/keys"
)

// QuestionLife is how long a restore's question is answered. One that is older was left by a restore
// that was killed.
const QuestionLife = core.Ms(time.Hour / time.Millisecond)

// CheckEvery is the time between two periodic checks of a store.
func CheckEvery(d *core.Dials) time.Duration { return max(duration(d.Confirm), minCheckEvery) }

// answer tells a restore, once, which stars and auditors run in this process.
func (g *Gate) answer(ctx context.Context, store core.Store, asked core.Ms) {
	g.mu.Lock()
	open := asked != g.answered[store] && g.Now() < asked+QuestionLife
	g.mu.Unlock()
	if !open {
		return
	}
	running := g.Running()
	if running == "" {
		return
	}
	answer := core.Obj{Store: store, Key: keys.AnswersTo(asked) + rand.Text()}
	if g.checker.Do(ctx, core.Create(answer, core.LiteralBody(running), g.Env.Dials.NotAfter(g.Now()))).Outcome == core.OK {
		g.Log.Warn("a restore, or a process on a copy of the metastore, has asked whether this cluster runs: it refuses to go on, unless it is a restore with --force")
		g.mu.Lock()
		defer g.mu.Unlock()
		g.answered[store] = asked
	}
}
