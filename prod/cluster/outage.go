package cluster

import (
	"context"
	"crypto/rand"
	"io"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/driver"
	"nova/prod/store"
)

const (
	outageLook   = 2 * time.Second // between two looks at what is away
	AnswerWithin = 5 * time.Second // bounds one question
)

// watchOutages asks whatever is away whether it is back, until the cluster is closed. Without
// these questions, a process that has nothing to do would tell of an outage for ever.
func (c *Cluster) watchOutages() {
	look := time.NewTicker(outageLook)
	defer look.Stop()
	for {
		select {
		case <-c.life.Done():
			return
		case <-look.C:
			for _, what := range c.Incidents.Away() {
				c.askWhetherBack(what)
			}
		}
	}
}

// askWhetherBack sends a harmless request. Its answer is heard as any other is.
func (c *Cluster) askWhetherBack(what string) {
	ctx, cancel := context.WithTimeout(retry.Once(c.life), AnswerWithin)
	defer cancel()
	var op core.Op
	var r core.Reply
	var err error
	switch what {
	case driver.MetastoreAnswers:
		op = core.Get(keys.GenerationKey)
		r, err = c.Meta.Rows(ctx, 0, keys.GenerationKey, keys.GenerationKey+"\x00", 1)
	case driver.MetastoreSpace:
		op, r, err = c.askForSpace(ctx)
	default:
		if store, writes := c.storeOfWrites(what); writes {
			op, r, err = c.TryToWrite(ctx, store)
			break
		}
		op = core.Stat(core.Obj{Store: core.Store(what), Key: keys.GenerationKey}) // it need not be there
		r, err = c.Routes[op.Store].Do(ctx, op, nil)
	}
	c.Incidents.Hear(c.Log, &op, r, err)
}

// storeOfWrites is the store whose writes are away under a name.
func (c *Buckets) storeOfWrites(what string) (core.Store, bool) {
	for store := range c.Routes {
		if driver.WritesTo(string(store)) == what {
			return store, true
		}
	}
	return "", false
}

// TryToWrite writes a small object, and deletes it.
func (c *Buckets) TryToWrite(ctx context.Context, name core.Store) (core.Op, core.Reply, error) {
	key := store.ProbePrefix + strings.ToLower(rand.Text())
	op := core.Create(core.Obj{Store: name, Key: key}, core.LiteralBody("x"), c.Now()+c.Dials.Admission)
	r, err := c.Routes[name].Do(ctx, op, &driver.Body{N: 1, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader("x")) }})
	if r.Outcome == core.OK {
		_, _ = c.Routes[name].Delete(ctx, []string{key}) // If it stays, the next process to start deletes it.
	}
	return op, r, err
}

// WhoIsAway is for errors of requests that nobody has answered.
func (c *Buckets) WhoIsAway() string {
	away := c.Incidents.Away()
	if len(away) == 0 {
		return "do the metastore and the stores answer? " + c.Spell.Command("nova status") + " says more"
	}
	for i, what := range away {
		away[i] = driver.DescribeOutage(what)
	}
	return strings.Join(away, ", and ")
}

// askForSpace sends a transaction that would put a row, and whose compare does not hold. Without
// space etcd refuses it before it compares.
func (c *Cluster) askForSpace(ctx context.Context) (core.Op, core.Reply, error) {
	op := core.Txn(core.IfMissing(keys.GenerationKey), core.Put(keys.GenerationKey, format.EncodeNumber(1)))
	session, err := c.BeginSession()
	if err != nil {
		return op, core.Reply{Outcome: core.Unknown}, err
	}
	defer func() { _ = session.Close(ctx) }()
	r, err := session.Txn(ctx, op.Txn)
	return op, r, err
}

// AnswerTries is how often a bucket is asked before it counts as silent.
const AnswerTries = 3
