package restore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/start"
)

// The kinds of a Contender's answers, which its id follows. The one that sorts last goes first.
const (
	contending   = "start-"
	withoutClaim = contending + "1-"
	withClaim    = contending + "2-"
	interrupted  = withClaim + "unfinished-" // An id has no small letters.
	restoring    = contending + "3-"
	byOperator   = contending + "4-"
)

// Contender is a starting server that may take the cluster over. It has no gate, so it
// answers the questions of servers on other metastores itself. Those on its own wait for their turn.
type Contender struct {
	config   cluster.Config
	options  Options
	id       string
	standing atomic.Pointer[string]
	reached  atomic.Int64 // when a store last answered, in Unix nanoseconds
	searched atomic.Bool  // the first search for the cluster has ended; it may be long while a store answers
	before   writes       // the last question

	end       context.CancelFunc
	answering sync.WaitGroup
}

// Contend answers questions until Close. The options name the cluster and its lost buckets.
func Contend(c cluster.Config, o Options, hasClaim bool) *Contender {
	n := &Contender{config: c, options: o, id: rand.Text()}
	if n.standing.Store(new(withoutClaim)); hasClaim {
		n.standing.Store(new(withClaim))
	}
	n.reached.Store(time.Now().UnixNano())
	var ctx context.Context
	ctx, n.end = context.WithCancel(context.Background())
	n.answering.Go(func() { n.keepAnswering(ctx) })
	return n
}

// contendForOperator answers for a restore that no server runs. Unattended servers of the old metastore
// would otherwise meet silence, and take the cluster back.
func contendForOperator(c cluster.Config, o Options) *Contender {
	n := Contend(c, o, true)
	n.standing.Store(new(byOperator))
	return n
}

// Close ends the answers.
func (n *Contender) Close() {
	n.end()
	n.answering.Wait()
}

// NoteInterrupted says that the metastore holds an unfinished restore. If it has a claim, it then goes before the
// metastore that it has replaced, which would make it yield and yet wait for its grace period.
func (n *Contender) NoteInterrupted() {
	if *n.standing.Load() == withClaim {
		n.standing.Store(new(interrupted))
	}
}

// BeginRestore makes every other Contender yield.
func (n *Contender) BeginRestore() { n.standing.Store(new(restoring)) }

// Silence returns for how long no standard bucket has answered.
func (n *Contender) Silence() time.Duration {
	if !n.searched.Load() {
		return 0
	}
	return time.Since(time.Unix(0, n.reached.Load()))
}

func (n *Contender) keepAnswering(ctx context.Context) {
	c, every := n.config.Without(n.options.Lost), gate.CheckEvery(&n.config.Dials)/6
	cl, err := cluster.OpenBackups(ctx, c, n.options.Cluster)
	if err == nil {
		n.reached.Store(time.Now().UnixNano())
	}
	n.searched.Store(true)
	for ; err != nil; cl, err = cluster.OpenBackups(ctx, c, n.options.Cluster) { // The question or the restore reports the error.
		if retry.Sleep(ctx, every) != nil {
			return
		}
	}
	defer cl.Close()
	q, err := newQuestion(cl)
	if err != nil {
		return
	}
	defer q.EndAsCrash()
	var stores sync.WaitGroup
	for _, store := range q.stores {
		stores.Go(func() {
			for given := ""; ctx.Err() == nil; _ = retry.Sleep(ctx, every) {
				given = n.answer(ctx, cl, q, store, given)
			}
		})
	}
	stores.Wait()
}

// answer answers the newest question in a store, and returns the key of the last answer that it has given.
func (n *Contender) answer(ctx context.Context, cl *cluster.Buckets, q *question, store core.Store, given string) string {
	page, err := q.list(ctx, store, keys.QuestionsPrefix, keys.Question(cl.Now()-gate.QuestionLife), 1000)
	if err == nil {
		n.reached.Store(time.Now().UnixNano())
	}
	if len(page.Items) == 0 {
		return given
	}
	asked, _ := keys.ParseQuestion(page.Items[len(page.Items)-1].Key) // An answer to no question is removed with the others.
	key, who := keys.AnswersTo(asked)+*n.standing.Load()+n.id, "a server that is starting or restoring ("+cluster.Operator()+")"
	if key == given || q.Driver.Do(ctx, core.Create(core.Obj{Store: store, Key: key}, core.LiteralBody(who), cl.Dials.NotAfter(cl.Now()))).Outcome != core.OK {
		return given
	}
	return key
}

// Ask returns the strongest answer to the question who runs, and who gave it. It ends early at one that is
// enough. current is the cluster in the metastore, unless that is to be restored.
func (n *Contender) Ask(ctx context.Context, current format.Membership, enough start.Others) (strongest start.Others, who string, err error) {
	var cl *cluster.Buckets
	if c, o := n.config, n.options; current.ID == "" {
		cl, err = openToAsk(ctx, c, &o)
	} else {
		c.Buckets[core.Standard] = cluster.WithoutRetired(current, c.Buckets[core.Standard])
		cl, err = cluster.OpenBackups(ctx, c, current.ID)
	}
	if err != nil {
		return start.NotAsked, "", err
	}
	defer cl.Close()
	var heard []answer
	heard, n.before, err = ask(ctx, cl, func(a answer) bool { return n.weigh(a) >= enough })
	if err != nil {
		return start.NotAsked, "", fmt.Errorf("ask whether servers or auditors still run: %w", err)
	}
	strongest = start.Nobody
	for _, a := range heard {
		if weight := n.weigh(a); weight > strongest {
			strongest, who = weight, a.who
		}
	}
	return strongest, who, nil
}

// openToAsk refuses before the question what the restore would refuse after it.
func openToAsk(ctx context.Context, c cluster.Config, o *Options) (*cluster.Buckets, error) {
	var r Restored
	on, _, err := r.open(ctx, c, o)
	if err != nil {
		return nil, r.explainConsent(err)
	}
	cl := on.Buckets
	if err := r.traceOrigin(ctx, cl, o); err != nil {
		cl.Close()
		return nil, err
	}
	return cl, nil
}

// weigh takes the answer of a release before 0.7, which has no kind, for that of a working metastore.
func (n *Contender) weigh(a answer) start.Others {
	switch {
	case strings.HasPrefix(a.kind, gate.Disconnected):
		return start.Disconnected
	case strings.HasPrefix(a.kind, byOperator):
		return start.Operator
	case strings.HasPrefix(a.kind, contending) && a.kind <= *n.standing.Load()+n.id:
		return start.Nobody
	case strings.HasPrefix(a.kind, contending), a.kind == unanswered:
		return start.Rival
	}
	return start.Serving
}

var errOpposed = errors.New("restore: nothing was changed: another process has written to the buckets since this one checked that the cluster is stopped")

// checkUnwritten spares a second question: a process that starts, or reaches its metastore again, takes a term.
func checkUnwritten(ctx context.Context, c *cluster.Buckets, before writes) error {
	now, err := readLastWrites(ctx, c)
	if err == nil && now != before {
		return errOpposed
	}
	return err
}

func readLastWrites(ctx context.Context, c *cluster.Buckets) (writes, error) {
	q, err := newQuestion(c)
	if err != nil {
		return writes{}, err
	}
	defer q.EndAsCrash()
	return lastWrites(ctx, c, q)
}

// IsTransient reports whether Init, Open, Restore or a Contender has failed for a cause that is known to pass.
func IsTransient(err error) bool {
	return errors.Is(err, cluster.ErrStoreUnavailable) || errors.Is(err, errRestoreReconnected) || errors.Is(err, errOpposed) || errors.Is(err, errOvertaken) ||
		errors.Is(err, cluster.ErrRivalStart) || errors.Is(err, gate.ErrReconnected) || errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(cluster.FailedRead))
}
