package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/daemon/internal/gate"
	"nova/prod/exec"
)

// ErrAlive is wrapped by the error of a restore that has found running processes.
var ErrAlive = remedy.StopRunning.Errorf("a restore would end them for good")

// running is the stars and auditors of this process.
type running struct {
	mu    sync.Mutex
	names []string
}

// add enters a name until ctx ends.
func (r *running) add(ctx context.Context, name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.names = append(r.names, name)
	context.AfterFunc(ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		i := slices.Index(r.names, name)
		r.names = slices.Delete(r.names, i, i+1)
	})
}

// describe returns "" if nothing runs.
func (r *running) describe() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.names) == 0 {
		return ""
	}
	return strings.Join(r.names, " and ") + " (" + operator() + ")"
}

const (
	mostAnswers = 20  // that are read from one store
	answerBytes = 512 // that are read of each
)

// leastToAnswer is how long a busy process has for its answer, from when its check is due.
const leastToAnswer = 5 * time.Second

// FindRunning asks through the buckets whether a star or an auditor of a cluster runs, on whatever
// etcd, and returns some that do. If none does, it takes a little longer than the dial Confirm.
func FindRunning(ctx context.Context, c Config, cluster format.Membership) ([]string, error) {
	c.Buckets[core.Standard] = withoutRetired(cluster, c.Buckets[core.Standard])
	cl, err := OpenBackups(ctx, c, cluster.ID)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return cl.findAlive(ctx, false)
}

// findAlive asks in every standard store which processes run, and waits until each has had time to
// check the stores or, unless all are wanted, until one answers. Releases before format 3 do not
// answer, and show only by what they write.
func (c *Cluster) findAlive(ctx context.Context, all bool) (alive []string, err error) {
	h, err := c.newBackupHost(c.Log)
	if err != nil {
		return nil, err
	}
	defer h.endAsCrash()
	q := question{driver: h.driver, stores: c.Stores.ByClass[core.Standard], asked: c.now()}
	defer q.remove(ctx)
	for _, store := range q.stores {
		create := core.Create(core.Obj{Store: store, Key: keys.Question(q.asked)}, core.LiteralBody(operator()), c.Dials.NotAfter(c.now()))
		if outcome := h.driver.Do(ctx, create).Outcome; outcome != core.OK {
			return nil, h.driver.Explain(fmt.Errorf("bucket %s takes no writes (%s)", store, outcome))
		}
	}
	before, err := c.lastWrites(ctx, &q)
	period := gate.CheckEvery(&c.Dials)
	wait := period + max(period/4, leastToAnswer)
	end := time.Now().Add(wait)
	for last := false; err == nil && (all || len(alive) == 0) && !last; {
		select {
		case <-time.After(min(period/5, time.Until(end))):
			last = !time.Now().Before(end) // A listing that begins earlier may lack an answer, however late it ends.
			alive, err = q.answers(ctx)
			if err == nil && q.laterHasGone(ctx) {
				end, last = time.Now().Add(wait), false
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	if err != nil || len(alive) > 0 {
		return alive, err
	}
	after, err := c.lastWrites(ctx, &q)
	if err == nil && after != before {
		alive = []string{"a process that has just written a backup or the change log"}
	}
	return alive, err
}

// writes is the newest backup and the newest object of the change log.
type writes struct {
	backup keys.Backup
	log    string
}

func (c *Cluster) lastWrites(ctx context.Context, q *question) (w writes, err error) {
	var list backup.List
	if list, err = c.listBackups(ctx); err != nil || len(list.Backups) == 0 {
		return w, err
	}
	w.backup = list.Backups[0]
	w.log = keys.LogEnd(w.backup.Generation, w.backup.Rev)
	for _, store := range q.stores {
		for more := true; more; {
			page, err := q.list(ctx, store, keys.LogsPrefix, w.log, 1000)
			if err != nil {
				return w, err
			}
			if more = page.More; len(page.Items) > 0 {
				w.log = page.Items[len(page.Items)-1].Key
			}
		}
	}
	return w, nil
}

// question is one run of findAlive. Processes answer only the newest question, so the answers to later
// ones count too.
type question struct {
	driver *exec.Driver
	stores []core.Store
	asked  core.Ms
	later  []core.Item // questions, as last listed
}

func (q *question) list(ctx context.Context, store core.Store, prefix, after string, limit int) (core.Reply, error) {
	page := q.driver.Do(ctx, core.List(store, prefix, after, limit))
	if page.Outcome != core.OK {
		return page, q.driver.Explain(fmt.Errorf("bucket %s cannot be listed (%s)", store, page.Outcome))
	}
	return page, nil
}

// laterHasGone reports whether a later question was removed, and with it perhaps the only answers.
func (q *question) laterHasGone(ctx context.Context) bool {
	page, _ := q.list(ctx, q.stores[0], keys.QuestionsPrefix, keys.Question(q.asked), mostAnswers) // A failure only lengthens the wait.
	before := q.later
	q.later = page.Items
	return slices.ContainsFunc(before, func(item core.Item) bool { return !slices.Contains(q.later, item) })
}

func (q *question) answers(ctx context.Context) (alive []string, _ error) {
	for _, store := range q.stores {
		page, err := q.list(ctx, store, keys.AnswersPrefix, keys.AnswersTo(q.asked), mostAnswers)
		if err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			name := "a process whose answer cannot be read"
			if r := q.driver.Do(ctx, core.ReadTail(core.Obj{Store: store, Key: item.Key}, answerBytes)); r.Outcome == core.OK {
				name = human.EscapeLine(r.Val)
			}
			alive = append(alive, name)
		}
	}
	slices.Sort(alive)
	return slices.Compact(alive), nil
}

// remove deletes the question and its answers, and what earlier restores have left. If that fails,
// the next restore does it.
func (q *question) remove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	expired := q.asked - gate.QuestionLife
	for _, store := range q.stores {
		for _, kind := range []struct{ prefix, own, expired string }{
			{keys.QuestionsPrefix, keys.Question(q.asked), keys.Question(expired)},
			{keys.AnswersPrefix, keys.AnswersTo(q.asked), keys.AnswersTo(expired)},
		} {
			page, _ := q.list(ctx, store, kind.prefix, "", 1000)
			for _, item := range page.Items {
				if strings.HasPrefix(item.Key, kind.own) || item.Key < kind.expired {
					q.driver.Do(ctx, core.Delete(core.Obj{Store: store, Key: item.Key}))
				}
			}
		}
	}
}
