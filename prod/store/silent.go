package store

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// silence notices a store that takes requests and answers none. A request to a silent store
// would last until its time runs out, and its sender could do nothing at other stores
// meanwhile. So nothing more is sent until the store answers a look.
type silence struct {
	silent    atomic.Bool
	listening atomic.Bool // the goroutine of listen runs
}

// listenEvery is the pause between two looks at a silent store.
const listenEvery = time.Second

var errSilent = errors.New("not sent: the store takes requests and answers none")

// expectAnswer is called when a request is sent, and what it returns when the answer is
// here. If that takes longer than a look may take, the guard looks whether the store
// answers at all.
func (g *guard) expectAnswer() (answered func()) {
	if g == nil {
		return func() {}
	}
	late := time.AfterFunc(lookWithin, g.listen)
	return func() { late.Stop() }
}

// isAnswer reports whether a look that ended in err was answered, whatever the answer says.
func isAnswer(err error) bool {
	var f *Fault
	return err == nil || errors.As(err, new(*WrongStore)) || errors.As(err, &f) && f.Status != 0
}

// listen looks at the store until it answers.
func (g *guard) listen() {
	if !g.listening.CompareAndSwap(false, true) {
		return
	}
	defer g.listening.Store(false)
	for g.s.e.life.Err() == nil {
		ctx, cancel := context.WithTimeout(g.s.e.life, lookWithin)
		err := g.lookForCluster(ctx, g.s.http)
		cancel()
		answers := isAnswer(err)
		if was := g.silent.Swap(!answers); was == answers {
			if answers {
				g.log.Debug("a store answers again", "store", string(g.s.name))
			} else {
				g.log.Debug("a store takes requests and answers none: requests to it now fail at once", "store", string(g.s.name), "err", err)
			}
		}
		if answers || sleepAbout(g.s.e.life, listenEvery) != nil {
			return
		}
	}
}
