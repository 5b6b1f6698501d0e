package star

import (
	"context"
	"sync"
	"time"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/core/scrub"
	"nova/core/serve"
	"nova/prod/star/records"
)

const (
	// MostDamageRows bounds each kind of row that readers and scrubs put under damage/. Without a
	// bound, the loss of a bucket would add a row for every object to etcd.
	MostDamageRows = scrub.MostDamaged
	// mostSuspects is how many reports of its readers a process follows up within one pause.
	mostSuspects = 64
)

// suspects is what the readers of a process have reported lately. Reports are checked in the
// background, one at a time. A reader who fails comes again, so a report may be dropped.
type suspects struct {
	mu       sync.Mutex
	since    time.Time
	reported map[string]bool
	// checking is full while a check runs. A wait for a mutex would stop the clock of a host seed.
	checking chan struct{}
}

// admit reports whether a report is new, and has room.
func (s *suspects) admit(name string, pause time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checking == nil {
		s.checking = make(chan struct{}, 1)
	}
	if time.Since(s.since) > pause && len(s.checking) == 0 {
		s.since, s.reported = time.Now(), map[string]bool{}
	}
	if s.reported[name] || len(s.reported) == mostSuspects {
		return false
	}
	s.reported[name] = true
	return true
}

// suspectRecord has a record checked whose read has failed with err.
func (s *Session) suspectRecord(id, record uint64, err error) {
	if r := records.Reason(err); r == serve.Missing || r == serve.Damaged {
		var m duty.RecordCheck
		s.followUp(keys.DamagedRecords(id, record), keys.DamagedRecordsRange, func(t core.Turn) core.Verdict {
			return m.Step(t, &s.host.Env, duty.Suspect{Stream: id, Record: record})
		})
	}
}

// suspectReplicas has a slot checked that a reader got from a later replica only.
func (s *Session) suspectReplicas(replicas []core.Obj) {
	var m duty.CopyCheck
	stores := s.Cluster.StoresOf(replicas)
	s.followUp(replicas[0].Key, keys.DamagedCopiesRange, func(t core.Turn) core.Verdict {
		return m.Step(t, &s.host.Env, replicas[0].Key, stores, false)
	})
}

// followUp runs a check in the background, unless the rows that it may add to are too many.
func (s *Session) followUp(name string, rows func() (from, end string), check func(core.Turn) core.Verdict) {
	if !s.suspects.admit(name, time.Duration(s.Cluster.Dials.PollEvery)*time.Millisecond) {
		return
	}
	ctx, done, err := s.enter(context.Background())
	if err != nil {
		return
	}
	go func() {
		defer done()
		s.suspects.checking <- struct{}{}
		defer func() { <-s.suspects.checking }()
		ctx, cancel := context.WithTimeout(ctx, time.Duration(s.Cluster.Dials.JobDeadline)*time.Millisecond)
		defer cancel()
		from, end := rows()
		if n, err := s.Cluster.Count(ctx, from, end); err == nil && n < MostDamageRows {
			_ = s.host.Run(ctx, func(t core.Turn) bool { return check(t) != core.Working }) // The next reader reports it again.
		}
	}()
}
