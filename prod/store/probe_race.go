package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
)

const (
	racers = 8
	// connectWithin bounds the wait for the other racers. A store closes connections that idle for long.
	connectWithin = 3 * time.Second
)

// raceCreates sends several creates of one key at once. Each holds its connection until all have
// one: otherwise a create on an open connection would be done before the others are sent.
func (p *probe) raceCreates() error {
	o := p.obj("race")
	waiting, start := context.WithTimeout(p.ctx, connectWithin)
	defer start()
	var connected, won atomic.Int32
	var all sync.WaitGroup
	errs := make([]error, racers)
	for i := range racers {
		all.Go(func() {
			ready := sync.OnceFunc(func() {
				if connected.Add(1) == racers {
					start()
				}
			})
			defer ready() // It may get no connection.
			ctx := httptrace.WithClientTrace(p.ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
				ready()
				<-waiting.Done()
			}})
			r, err := p.s.Do(ctx, core.Create(o, nil, p.soon()), bodyOf(probeBody))
			if r.Outcome == core.OK {
				won.Add(1)
			} else if r.Outcome != core.Exists {
				errs[i] = err
			}
		})
	}
	all.Wait()
	switch n := won.Load(); {
	case n == 0:
		return fmt.Errorf("none of %d creates of a new key was answered OK: try again, or see the cause: %w", racers, cmp.Or(cmp.Or(errs...), errAllExist))
	case n > 1:
		return lacksf("%d of %d concurrent creates of one key were answered OK", n, racers)
	}
	return nil
}

var errAllExist = errors.New("the store told each that the key exists")
