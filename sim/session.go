package sim

import (
	"fmt"
	"slices"

	"nova/core"
)

// FirstSession returns the name of a process's first session with the metastore. The leased rows of
// a process that is resumed (ResumeProcess) must stand under this session.
func FirstSession(process string) string { return process + "/0" }

// keepAlive renews a process's session, and does so again after a third of the session's lifetime.
// A process without a session gets a new one.
func (s *Sim) keepAlive(p *Proc) {
	if p.ended || p.oldMetastore() != nil {
		return
	}
	s.CallAfter(s.Dials.SessionTTL/3, func() { s.keepAlive(p) })
	if p.paused && !p.hostKeepsSession || s.metaDown {
		return
	}
	until := s.now + s.Dials.SessionTTL
	if p.session != "" && s.World.Meta.Renew(p.session, until) {
		s.CallAt(until, s.expireSessions)
		return
	}
	// A session that has ended does not come back, and the rows under it are gone. Rows that the
	// process puts from now on stand under the new session.
	id := fmt.Sprintf("%s/%d", p.Name, p.sessionCount)
	if s.World.Meta.Grant(id, until) {
		p.session = id
		p.sessionCount++
		s.CallAt(until, s.expireSessions)
		s.Logf(p, "session", "%s", id)
	} else {
		p.session = ""
	}
}

// expireSessions ends the sessions that nobody has renewed.
func (s *Sim) expireSessions() {
	for _, id := range s.World.Expire(s.now) {
		if i := slices.IndexFunc(s.processes, func(p *Proc) bool { return p.session == id }); i >= 0 {
			s.recordOfProcess(LostSession, s.processes[i], s.Dials.SessionTTL)
		}
		s.Logf(nil, "expired", "session %s", id)
	}
	s.judgeChanges(nil)
}

// ExpireSessionsAt ends, at a time, the sessions that nobody has renewed by then.
func (s *Sim) ExpireSessionsAt(at core.Ms) { s.CallAt(at, s.expireSessions) }
