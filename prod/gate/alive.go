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

// Disconnected follows keys.AnswersTo in the answer of a process whose metastore does not work.
const Disconnected = "stranded-"

// metastoreWithin is how long the metastore has to show that it works. The asker waits for longer.
const metastoreWithin = 2 * time.Second

// CheckEvery is the time between two periodic checks of a store.
func CheckEvery(d *core.Dials) time.Duration { return max(duration(d.Confirm), minCheckEvery) }

// given is an answer to a question.
type given struct {
	asked core.Ms
	works bool // the metastore
}

// answer tells a restore which stars and auditors run in this process, and whether their metastore works.
// It answers once, and once more if the metastore returns.
func (g *Gate) answer(ctx context.Context, store core.Store, asked core.Ms) {
	g.mu.Lock()
	last := g.answered[store]
	g.mu.Unlock()
	running := g.Running()
	if last == (given{asked, true}) || g.Now() >= asked+QuestionLife || running == "" {
		return
	}
	now := given{asked, g.metastoreWorks(ctx)}
	if now == last || g.currentState() == refused {
		return
	}
	key := keys.AnswersTo(asked)
	if !now.works {
		key, running = key+Disconnected, running+", whose metastore does not answer"
	}
	answer := core.Obj{Store: store, Key: key + rand.Text()}
	if g.checker.Ensure(ctx, core.Create(answer, core.LiteralBody(running), g.Env.Dials.NotAfter(g.Now()))).Outcome == core.OK {
		g.Log.Warn("a restore, a command that copies the bucket, or a process on a copy of the metastore, has asked whether this cluster runs", "answer", running)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.answered[store] = now
	}
}

// metastoreWorks asks after the question was seen. An earlier reply could be the last of a primary whose
// promoted standby now asks.
func (g *Gate) metastoreWorks(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, metastoreWithin)
	defer cancel()
	return g.readCluster(ctx, g.checker).Rev != 0 && g.currentState() == checked
}
