package gate

import (
	"fmt"
	"strings"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
)

// backUp writes only a manifest. A check would read the rest if its metastore were older.
func (s *seed) backUp() {
	b, window := keys.Backup{Generation: 1, Rev: s.processes[0].link.to.rows[keys.StampKey].Rev, Began: 1}, s.config.Env.Dials.ReadGrace
	if b.Rev == 0 || s.disaster != noDisaster && s.disaster != restore {
		return
	}
	if len(s.backups) > 0 {
		b.Began = s.backups[len(s.backups)-1].Began + steptest.Pick(s.Case, "after", window, window/2, window-1)
	}
	s.backups, s.backedUp = append(s.backups, b), time.Now()
	for _, bucket := range s.buckets {
		bucket.put(b.Manifest(), "")
	}
}

// floor is the revision of the newest backup that is a whole undo window older than another.
func (s *seed) floor() (rev int64) {
	for _, b := range s.backups {
		if b.Began <= s.backups[len(s.backups)-1].Began-s.config.Env.Dials.ReadGrace {
			rev = b.Rev
		}
	}
	return rev
}

// askFloor requires that nothing may be deleted that a kept backup needs, and that the floor follows the backups.
func (s *seed) askFloor() {
	began := time.Now()
	s.request(s.pick(), core.Take(core.FloorQueue), func(reply core.Reply) {
		got, _ := core.DecodeFloor(reply.Val)
		least, most := s.floor(), s.floor()
		if len(s.backups) > 1 {
			most = max(most, s.backups[0].Rev)
		}
		if s.mayFail(began) || began.Sub(s.backedUp) < 13*time.Second {
			least = 0
		}
		if got.Rev < least || got.Rev > most {
			s.Errorf("the floor is %d with the backups %v", got.Rev, s.backups)
		}
	})
}

func (s *seed) announce() {
	if p := s.pick(); p.gate != nil {
		star, epoch := fmt.Sprint("star", len(s.chains)), uint64(s.Below("epoch", 3))
		s.chains[keys.ReadLeasesOfChain(star, 1, epoch)] = p
		p.gate.AnnounceLease(star, epoch)
	}
}

// checkAnnouncement requires that a restore waits for as long as a running star answers.
func (s *seed) checkAnnouncement(key string) {
	for prefix, p := range s.chains {
		if span, err := keys.ParseReadLease(prefix, key); err == nil && p.life.Err() == nil && duration(span) != p.lease() {
			s.Errorf("a running star with a lease of %v announces %d ms", p.lease(), span)
		}
	}
	if strings.HasPrefix(key, keys.AnswersTo(abandonedQuestion)) {
		s.Error("a process answers the question of a restore that was killed long ago")
	}
}

const abandonedQuestion core.Ms = 1

func (s *seed) askWhoRuns() {
	s.buckets[0].put(keys.Question(steptest.Pick(s.Case, "at", wallClock()-1, abandonedQuestion)), "")
}

// noteListing requires that no process lists in a loop.
func (s *seed) noteListing() {
	const most = 300
	s.listings = append(s.listings, time.Now())
	if n := len(s.listings); n > most && time.Since(s.listings[n-most]) < time.Second {
		s.Errorf("%d listings within a second", most)
		s.listings = nil
	}
}
