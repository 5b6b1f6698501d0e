package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/internal/shipped"
	"nova/prod/cluster"
	"nova/prod/gate"
)

// ErrAlive is wrapped by the error of a restore that has found running processes.
var ErrAlive = remedy.StopRunning.Errorf("a restore would end them for good")

const (
	mostAnswers = 20  // that are read from one store
	answerBytes = 512 // that are read of each
)

// leastToAnswer is how long a busy process has for its answer, from when its check is due.
const leastToAnswer = 5 * time.Second

// FindRunning asks through the buckets whether a star or an auditor of a cluster runs, on whatever
// etcd, and returns some that do. If none does, it takes a little longer than the dial Confirm.
func FindRunning(ctx context.Context, c cluster.Config, membership format.Membership) ([]string, error) {
	c.Buckets[core.Standard] = cluster.WithoutRetired(membership, c.Buckets[core.Standard])
	cl, err := cluster.OpenBackups(ctx, c, membership.ID)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	return findAlive(ctx, cl, false)
}

// IsStopped reports whether it is sure that no process of a cluster with one store runs. It is FindRunning for
// a caller that has nothing but that store: of c, it needs only S3.
func IsStopped(ctx context.Context, c cluster.Config, store core.Store, membership format.Membership) bool {
	c = cluster.Config{S3: c.S3, Log: c.Log, Dials: agreedDials(membership.Agreement, shipped.Dials())}
	c.Buckets[core.Standard] = []string{string(store)}
	running, err := FindRunning(ctx, c, membership)
	if err != nil && ctx.Err() == nil { // One failed request must not keep the cluster from moving to the copy.
		running, err = FindRunning(ctx, c, membership)
	}
	return err == nil && len(running) == 0
}

// findAlive names the processes that run: some or, after the whole wait, all.
func findAlive(ctx context.Context, c *cluster.Buckets, all bool) (alive []string, err error) {
	heard, _, err := ask(ctx, c, func(answer) bool { return !all })
	for _, a := range heard {
		alive = append(alive, a.who)
	}
	slices.Sort(alive)
	return slices.Compact(alive), err
}

// answer is what one process says in one store.
type answer struct {
	who  string
	kind string // the key after keys.AnswersTo
}

// unanswered is the kind of answer that stands for a write during the question.
const unanswered = "wrote"

// ask asks in every standard store which processes run, and waits until each has had time to check the
// stores, or until an answer suffices. Releases before format 3 do not answer, and show only by what
// they write.
func ask(ctx context.Context, c *cluster.Buckets, suffices func(answer) bool) (heard []answer, before writes, err error) {
	q, err := newQuestion(c)
	if err != nil {
		return nil, before, err
	}
	defer q.EndAsCrash()
	defer q.remove(ctx)
	for _, store := range q.stores {
		create := core.Create(core.Obj{Store: store, Key: keys.Question(q.asked)}, core.LiteralBody(cluster.Operator()), c.Dials.NotAfter(c.Now()))
		if outcome := q.Driver.Ensure(ctx, create).Outcome; outcome != core.OK {
			return nil, before, q.Driver.Explain(fmt.Errorf("%s takes no writes (%s): %w", c.NameStore(store), outcome, cluster.ErrStoreUnavailable))
		}
	}
	before, err = lastWrites(ctx, c, q)
	period := gate.CheckEvery(&c.Dials)
	end := time.Now().Add(period + max(period/4, leastToAnswer))
	for last := false; err == nil && !last; {
		select {
		case <-time.After(min(period/5, time.Until(end))):
			last = !time.Now().Before(end) // A listing that begins earlier may lack an answer, however late it ends.
			if heard, err = q.answers(ctx); slices.ContainsFunc(heard, suffices) {
				return heard, before, err
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	if err != nil {
		return nil, before, err
	}
	after, err := lastWrites(ctx, c, q)
	if err == nil && after != before {
		heard = append(heard, answer{"a process that has just written a backup or the change log", unanswered})
	}
	return heard, before, err
}

// writes is the newest backup, object of the change log, generation and term.
type writes struct {
	backup                keys.Backup
	log, generation, term string
}

func lastWrites(ctx context.Context, c *cluster.Buckets, q *question) (w writes, err error) {
	var list backup.List
	if list, err = c.ListBackups(ctx); err != nil || len(list.Backups) == 0 {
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
		page, err := q.list(ctx, store, keys.GenerationsPrefix, keys.GenerationObject(w.backup.Generation), 1000)
		if err != nil {
			return w, err
		}
		for _, item := range page.Items {
			if strings.HasPrefix(item.Key, keys.TermsPrefix) {
				w.term = max(w.term, item.Key)
			} else if !strings.HasPrefix(item.Key, keys.QuestionsPrefix) {
				w.generation = max(w.generation, item.Key)
			}
		}
	}
	return w, nil
}

// question is one run of ask. Processes answer only the newest question, so the answers to later ones
// count too.
type question struct {
	*cluster.Host
	stores []core.Store
	asked  core.Ms
}

func newQuestion(c *cluster.Buckets) (*question, error) {
	h, err := c.BucketHost()
	return &question{Host: h, stores: c.Stores.ByClass[core.Standard], asked: c.Now()}, err
}

func (q *question) list(ctx context.Context, store core.Store, prefix, after string, limit int) (core.Reply, error) {
	page := q.Driver.Do(ctx, core.List(store, prefix, after, limit))
	if page.Outcome != core.OK {
		return page, q.Driver.Explain(fmt.Errorf("the store %s cannot be listed (%s): %w", store, page.Outcome, cluster.ErrStoreUnavailable))
	}
	return page, nil
}

func (q *question) answers(ctx context.Context) (heard []answer, _ error) {
	for _, store := range q.stores {
		page, err := q.list(ctx, store, keys.AnswersPrefix, keys.AnswersTo(q.asked), 1000)
		if err != nil {
			return nil, err
		}
		for i, item := range page.Items {
			a := answer{who: "a process whose answer was not read"}
			_, a.kind, _ = strings.Cut(item.Key, "-")
			if i < mostAnswers {
				if r := q.Driver.Do(ctx, core.ReadTail(core.Obj{Store: store, Key: item.Key}, answerBytes)); r.Outcome == core.OK {
					a.who = human.EscapeLine(r.Val)
				}
			}
			heard = append(heard, a)
		}
	}
	return heard, nil
}

// remove deletes the question, those that have expired, and the answers that no other question needs.
// If that fails, the next restore does it.
func (q *question) remove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	for _, store := range q.stores {
		answers, _ := q.list(ctx, store, keys.AnswersPrefix, "", 1000) // First, so that their questions are listed.
		questions, err := q.list(ctx, store, keys.QuestionsPrefix, "", 1000)
		needed := keys.PrefixEnd(keys.AnswersPrefix)
		for _, item := range questions.Items {
			if asked, _ := keys.ParseQuestion(item.Key); asked == q.asked || asked < q.asked-gate.QuestionLife {
				q.Driver.Do(ctx, core.Delete(core.Obj{Store: store, Key: item.Key}))
			} else {
				needed = min(needed, keys.AnswersTo(asked))
			}
		}
		for _, item := range answers.Items {
			if err == nil && item.Key < needed {
				q.Driver.Do(ctx, core.Delete(core.Obj{Store: store, Key: item.Key}))
			}
		}
	}
}
