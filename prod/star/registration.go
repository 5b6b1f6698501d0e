package star

import (
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/remedy"
)

// keepRegistered looks now and then whether the star's registration stands, until the star ends.
// The registration goes with the star's lease. A star that is asked for something notices that.
// One that is not would be out of sight for ever: others look for it in the registrations.
func (s *Star) keepRegistered(every time.Duration) {
	look := time.NewTicker(every)
	defer look.Stop()
	told := false
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-look.C:
		}
		s.forgetIdle()
		r := s.host.Driver.Do(s.ctx, core.Get(keys.Star(s.id)))
		if r.Outcome == core.Absent {
			s.Roll()
		}
		holder, err := format.DecodeStar(r.Val)
		taken := r.Outcome == core.OK && err == nil && holder.Process != s.Process()
		if taken && !told {
			s.log.Warn("another process has this server's name: this one waits until the other's lease has run out", "advice", remedy.NameStars, "star", s.id, "holder", holder.Process)
		}
		told = taken
	}
}
