package host

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/restore"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/prod/transfer"
)

// recoverer is an operator who runs nova stream recover and nova basin recover on the streams of a run.
type recoverer struct {
	*user
	api *client.Client
}

// startRecoveries has an operator recover streams until a context ends, in every second seed. The result
// waits for the last recovery, which may need the faults to end.
func (r *run) startRecoveries(until context.Context, topics []*topic) (wait func()) {
	var running sync.WaitGroup
	if r.seed%2 == 0 && r.net.has("recoveries") {
		o := &recoverer{user: r.newUser(70)}
		running.Go(func() {
			defer o.over.CloseIdleConnections()
			o.api, _ = o.connect(o.over, client.EncryptionKey(usersKey)) // The addresses are sound.
			var recoveries sync.WaitGroup
			for n := 0; n == 0 || until.Err() == nil; n++ {
				time.Sleep(500 * time.Millisecond)
				o.pause(time.Duration(1+2*n) * 1200 * time.Millisecond)
				one := &recoverer{user: o.as(o.credential), api: o.api}
				recoveries.Go(func() { one.recoverSome(n, topics) })
			}
			recoveries.Wait()
		})
	}
	if r.seed%4 == 2 && r.net.has("recoveries") {
		running.Go(func() { r.undoAsTenant(func() {}) })
	}
	return running.Wait
}

func (o *recoverer) connect(over http.RoundTripper, options ...client.Option) (*client.Client, error) {
	options = append(options, client.Over(over), client.Token(o.token), client.Patience(patience))
	stars := pick(o.rng, "a,b", "b,a")
	if len(o.r.stars) == 1 {
		stars = "a"
	}
	return client.New(stars, options...)
}

// undoOrder is one order of the operator, which may take several runs of the command.
type undoOrder struct {
	from, to transfer.Name
	at       *instant
	holdFor  time.Duration

	// The first run stalls, or is interrupted, before one of its requests to the stars. It goes on after away.
	upsetAt    int64 // 0: it does not
	interrupts bool
	away       time.Duration
	wrongKey   bool   // the first run has another key, or none
	stranger   bool   // the first run reaches a server of another cluster
	damaged    string // the first run misreads the objects that have this in their keys

	misread   atomic.Bool
	heldUntil time.Time // zero: no run was accepted
}

// command is the name of the processes that run the order.
func (x *undoOrder) command() string { return fmt.Sprint("recover to ", x.to) }

// recoverSome takes the present as the time, and recovers a stream or a basin a while later.
func (o *recoverer) recoverSome(n int, topics []*topic) {
	o.r.s.locked(func() { topics = slices.Concat(topics, o.r.added) })
	t, window := pick(o.rng, pick(o.rng, topics[:3]...), pick(o.rng, topics...)), time.Duration(o.r.dials.ReadGrace)*time.Millisecond
	x := &undoOrder{from: transfer.Name{Basin: t.in(), Stream: t.name}, holdFor: 6 * window}
	x.to = transfer.Name{Basin: pick(o.rng, basin, fmt.Sprint(recoveredPrefix, n)), Stream: fmt.Sprint(recoveredPrefix, n)}
	judged := []*topic{t}
	if o.oneIn(5) {
		x.from.Stream, x.to = "", transfer.Name{Basin: fmt.Sprint(recoveredPrefix, n)}
		judged = slices.DeleteFunc(slices.Clone(topics), func(other *topic) bool { return other.in() != t.in() })
	}
	if x.to.Basin != basin && o.oneIn(3) { // Its settings, and perhaps its cipher, are not the source's.
		_ = o.configureBasin(http.MethodPut, x.to.Basin, pick(o.rng, settings{}, settings{streamCipher: aesGCM}, settings{onAppend: "true"}))
		o.r.s.locked(func() { delete(o.r.told.edits, keys.Basin(x.to.Basin)) }) // If that has failed, the recovery creates it.
	}
	if x.wrongKey = o.r.shape.encrypted && o.oneIn(2); !x.wrongKey && o.oneIn(2) {
		x.upsetAt, x.interrupts, x.away = pick[int64](o.rng, 1, 9, 9)+o.rng.Int64N(5), !o.oneIn(3), pick(o.rng, 0, 3*window, 4*window)
	}
	if !x.wrongKey && x.upsetAt == 0 {
		x.stranger, x.damaged = o.oneIn(6), pick(o.rng, "", "", "data/")
	}
	if x.upsetAt > 0 && !x.interrupts { // Only renewals make this last.
		x.holdFor = 2 * window
	}
	x.at = o.r.takeInstant(judged)
	if slices.Contains(topics[:3], t) && o.oneIn(2) {
		o.operate(t) // The mistake, beside those of other users.
	}
	o.pause(pick(o.rng, window/8, window/2, window, 2*window))
	if !o.finish(x, judged) {
		return
	}
	for _, t := range judged {
		o.judgeResult(x, t)
	}
	if o.oneIn(2) {
		o.copyResult(x.to, judged)
	}
	if x.from.Stream != "" && !o.oneIn(3) {
		o.recoverOntoResult(x, pick(o.rng, t, t, topics[0]))
	}
}

// recoveredPrefix begins the name of each stream or basin into which a run recovers.
const recoveredPrefix = "recovered-"

// finish runs the command until it succeeds, or fails with a cause that is true.
func (o *recoverer) finish(x *undoOrder, judged []*topic) (recovered bool) {
	var err error
	for calm := 0; calm < 3; time.Sleep(500 * time.Millisecond) {
		began := time.Now()
		var interrupted bool
		interrupted, err = o.run(x)
		if x.misread.Load() && err != nil { // It has stopped before the damage, and goes on once that is gone.
			x.misread.Store(false)
			interrupted = true
		}
		unfinished, _ := errors.AsType[*transfer.Unfinished](err)
		if unfinished != nil && unfinished.Held {
			x.heldUntil = began.Add(x.holdFor)
		} else if unfinished != nil {
			o.require(o.r.net.mayFailCommand(x.command(), began, nil, (*injection).hindersStars), "a recovery of %s does not hold its source", x.from)
		}
		switch {
		case err == nil:
			return true
		case errors.As(err, new(*transfer.WrongTime)):
			o.judgeNothingToRecover(x, judged, err)
			return false
		case strings.Contains(err.Error(), "undo window"):
			o.require(!time.Now().Before(x.heldUntil), "an accepted recovery of %s is refused: %v", x.from, err)
			o.r.s.locked(func() { o.r.told.judgeOutside(x.at.until, &o.r.dials, err) })
			return false
		case o.r.net.allows(hinderedCommand, interrupted):
			time.Sleep(x.away)
		case !o.r.net.mayFailCommand(x.command(), began, err, (*injection).delaysStars):
			o.r.s.blame(fmt.Sprintf("nothing justifies the failure of a recovery of %s: %v", x.from, err))
			return false
		case !o.r.net.faulty.Load() && time.Since(x.at.ended) > time.Minute:
			calm++
		}
	}
	o.r.s.blame(fmt.Sprintf("a recovery of %s does not finish after the faults: %v", x.from, err))
	return false
}

// run runs the command once, and reports whether the operator has kept it from finishing.
func (o *recoverer) run(x *undoOrder) (interrupted bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	way := &recoveryWay{recoverer: o, stranger: x.stranger}
	if way.untilUpset.Store(x.upsetAt); x.interrupts {
		way.upset = cancel
	} else {
		way.upset = func() { time.Sleep(x.away) }
	}
	damaged := x.damaged
	p := &process{name: x.command(), misreads: func(key string) bool {
		hit := damaged != "" && strings.Contains(key, damaged)
		x.misread.CompareAndSwap(false, hit)
		return hit
	}}
	x.upsetAt, x.stranger, x.damaged = 0, false, ""
	command := &transfer.Recovery{
		Config: o.r.config(p), At: time.UnixMilli(int64(x.at.until)), From: x.from, To: x.to, Key: &usersKey, HoldFor: x.holdFor,
		Connect:   func(options ...client.Option) (*client.Client, error) { return o.connect(way, options...) },
		OnPhase:   func(restore.Phase) {},
		OnCreated: func(name transfer.Name) { o.r.log.Info("a recovery has created", "name", name) },
		OnWarning: func(text string) {
			o.r.log.Info("a recovery warns", "text", text)
		},
	}
	if interrupted = x.wrongKey; x.wrongKey {
		command.Key, x.wrongKey = pick(o.rng, nil, &s2.EncryptionKey{1}), false
	}
	_, err = command.Run(ctx)
	o.r.log.Info("a recovery has ended", "from", x.from, "to", x.to, "at", x.at.until, "progress", command.Progress().String(), "err", err)
	return interrupted || (way.stranger && errors.Is(err, transfer.ErrOtherCluster)) || errors.Is(ctx.Err(), context.Canceled), err
}

// recoveryWay carries the requests of one run of the command.
type recoveryWay struct {
	*recoverer
	untilUpset atomic.Int64 // requests
	upset      func()

	stranger bool // see undoOrder
}

// RoundTrip tells the ledger what the request may do.
func (w *recoveryWay) RoundTrip(q *http.Request) (*http.Response, error) {
	if w.untilUpset.Add(-1) == 0 {
		w.upset()
	}
	l, began := w.r.told, time.Now()
	path, reads := strings.CutSuffix(strings.TrimPrefix(q.URL.EscapedPath(), "/v1/streams/"), "/records")
	name, _ := url.PathUnescape(path) // The client has escaped it.
	firstUse := &edit{method: http.MethodPost, needs: onRead}
	if key := keys.Name(q.Header.Get("S2-Basin"), name); reads && q.Method == http.MethodGet && !isRecovered(q.Header.Get("S2-Basin"), name) {
		w.r.s.locked(func() { firstUse.window, l.edits[key] = l.begin(), append(l.edits[key], firstUse) })
	}
	w.require(!w.stranger || q.Method == http.MethodGet, "a recovery sends %s %s to another cluster", q.Method, q.URL.Path)
	answer, err := w.over.RoundTrip(q)
	if err == nil && w.stranger {
		answer.Header.Set(client.ClusterHeader, "id=another")
	}
	w.r.s.locked(func() {
		if firstUse.answered = since(began); err == nil && q.Header.Get(s2.SkipHeader) != "" {
			l.drawn["batch Skip"] = true
		}
	})
	return answer, err
}

func isRecovered(basin, name string) bool {
	return strings.HasPrefix(basin, recoveredPrefix) || strings.HasPrefix(name, recoveredPrefix)
}

// recoverOntoResult recovers a stream into the name of an earlier result. Whatever comes of it, that must not change.
func (o *recoverer) recoverOntoResult(earlier *undoOrder, t *topic) {
	before, err := o.readResult(earlier.to)
	x := &undoOrder{from: transfer.Name{Basin: t.in(), Stream: t.name}, to: earlier.to, at: earlier.at, holdFor: time.Second}
	if o.oneIn(2) {
		x.at = &instant{until: now() - core.Ms(o.rng.IntN(3000))}
	}
	if err == nil {
		_, refusal := o.run(x) // It may also find all its records there.
		o.r.net.allows(occupiedTarget, refusal != nil)
		after, err := o.readResult(earlier.to)
		o.require(err != nil || after.equal(before), "a recovery has changed %s, which existed", x.to)
	}
}
