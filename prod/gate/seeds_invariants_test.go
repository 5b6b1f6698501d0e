package gate

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
)

func (s *seed) show(key string) {
	s.shown = append(s.shown, key)
	s.checkLog()
}

// checkLog requires that a restore undoes nothing that a machine has seen.
func (s *seed) checkLog() {
	if s.restored == nil {
		s.restored = s.readLog()
	}
	if i := slices.IndexFunc(s.shown, func(key string) bool { return !s.restored[key] }); i >= 0 {
		s.Errorf("%s was shown, and a restore would lack it", s.shown[i])
	}
}

func (s *seed) readLog() map[string]bool {
	objects, changed := map[string]string{}, map[string]bool{}
	for _, b := range s.buckets {
		b.mu.Lock()
		maps.Copy(objects, b.objects)
		b.mu.Unlock()
	}
	var history backup.History
	for _, key := range slices.Sorted(maps.Keys(objects)) {
		if !strings.HasPrefix(key, keys.LogsPrefix) || history.Void(key) {
			continue
		}
		text, sealErr := format.Unseal(key, objects[key])
		rows, err := format.DecodeRows(text)
		if err := errors.Join(sealErr, err); err != nil {
			s.Errorf("%s: %v", key, err)
		}
		for _, row := range rows {
			changed[strings.TrimPrefix(row.Key, keys.ChangePrefix)] = true
		}
	}
	return changed
}

func (s *seed) checkInvariants() {
	s.checkLog()
	cause := map[disaster]error{rollback: ErrSetBack, fork: ErrSetBack, emptying: ErrReplaced, restore: ErrSuperseded}[s.disaster]
	for i, p := range s.processes {
		err := p.err()
		isRight := errors.Is(err, cause) || s.disaster == emptying && errors.Is(err, ErrSetBack)
		if err != nil && !errors.Is(err, errUnchecked) && (s.happened.IsZero() || !isRight) {
			s.Errorf("process %d is refused for the wrong reason: %v", i, err)
		}
		term, _ := format.DecodeTerm(p.link.to.rows[keys.TermKey].Val) // The row is missing before the first term.
		if term.Nonce != "" && !strings.HasPrefix(term.Nonce, s.config.NoncePrefix) {
			s.Errorf("the nonce of a term must begin with %q, and is %q", s.config.NoncePrefix, term.Nonce)
		}
	}
}

// checkAtRest requires that each process has ended if it must, and otherwise works again.
func (s *seed) checkAtRest() {
	asked := wallClock()
	s.buckets[0].put(keys.Question(asked), "")
	time.Sleep(2 * recovery)
	for i, p := range s.processes {
		s.Locked(func() {
			if missing := firstMissing(p.link.to, s.shown); (s.isSuperseded() || i == 0 && missing != "") && p.err() == nil {
				s.Errorf("process %d has not noticed the disaster", i)
			}
			s.change(p)
		})
		s.AwaitClients()
		s.Locked(func() {
			if err := p.err(); (err == nil || errors.Is(err, errUnchecked)) && !slices.Contains(s.shown, s.changes[len(s.changes)-1]) {
				s.Errorf("process %d neither works nor is refused: %v", i, err)
			}
			s.checkInvariants()
		})
	}
	if answers := s.buckets[0].valid(keys.AnswersTo(asked)); s.happened.IsZero() && len(answers) < len(s.processes) {
		s.Errorf("%d processes run, and a restore gets the answers %q", len(s.processes), answers)
	}
}

// wakeWaiters hides the stores meanwhile, because each wake-up has a waiter ask them for a confirmation again.
func (s *seed) wakeWaiters() {
	for _, p := range s.processes {
		if g := p.gate; g != nil && !p.jumped { // Nothing reports a jump, so waiters notice it by their timeouts.
			g.mu.Lock()
			asks := g.asks
			g.asks = nil
			g.wake()
			g.mu.Unlock()
			synctest.Wait()
			g.asks = asks
		}
	}
}

// compareWithANewGate leaves out what a gate has learnt of the cluster.
func (s *seed) compareWithANewGate() {
	if !s.happened.IsZero() {
		return
	}
	var fresh *process
	s.Locked(func() { fresh = s.start(s.processes[0].link.to) })
	time.Sleep(time.Second)
	s.Locked(func() { s.change(fresh) })
	s.AwaitClients()
	watch := steptest.NewWatch(s.Case, fresh.gate, "Config", "Driver", "Gate.rules", "Gate.connection", "Gate.losses", "Gate.confirmer", "Gate.answered",
		"Gate.lease", "Gate.chains", "floor.list", "floor.expected", "term.failures", "term.known", "term.lister", "term.listBegan",
		"term.unreadable")
	for _, p := range s.processes {
		p.gate.awaitLease(s.Context()) // That ends a doubt, as the next probe of readiness would.
		watch.CheckAsNew(p.gate)
	}
}
