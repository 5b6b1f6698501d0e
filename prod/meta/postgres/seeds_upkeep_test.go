package postgres

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"nova/internal/testkit/steptest"
)

// administration is the part of a seed that the database's own jobs read and change.
type administration struct {
	roleOnlyReads    bool
	fsync, blocker   string
	isLocked         bool      // the table head
	toldUnfit        bool      // by the last check that was answered to its end
	toldBlocker      string    // by the last answer
	checked, expired time.Time // when the settings were last asked for, and leases last ended

	backlog   int                 // compactions that leave more to do
	compactAt time.Time           // the next is due
	unpinned  map[int64]time.Time // revisions, and when they were read
}

func (s *seed) administer() {
	s.fsync, s.blocker = steptest.Pick(s.Case, "fsync", "on", "off"), steptest.Pick(s.Case, "vacuum waits for", "", "process 7")
	s.isLocked, s.backlog = s.Below("locked", 3) == 2, s.Below("backlog", 3)
}

func (s *seed) readRevision() {
	if rev := time.Now().UnixNano(); len(s.unpinned) < pinsAtOnce {
		s.unpinned[rev] = time.Now()
		s.server.read.note(rev)
	}
}

// script answers the checks of a start, and that of the vacuum.
func (s *seed) script(sql string) (answer pgproto3.BackendMessage, takes time.Duration) {
	s.Lock()
	defer s.Unlock()
	switch has := func(word string) bool { return strings.Contains(sql, word) }; {
	case has("fsync"):
		s.checked, s.toldUnfit = time.Now(), s.toldUnfit || (s.fsync == "off" && !s.server.config.AllowFsyncOff)
		return textRow("17", s.fsync, "read committed", "on"), 0
	case has("blockers"):
		s.toldBlocker = s.blocker
		return textRow(s.blocker), 0
	case s.isLocked:
		return &pgproto3.ErrorResponse{Code: codeLockTimedOut}, time.Second
	case has("has_table_privilege"):
		s.toldUnfit = false
		if s.roleOnlyReads {
			return textRow("INSERT", "head"), 0
		}
		return &pgproto3.EmptyQueryResponse{}, 0
	}
	return textRow(strconv.Itoa(schemaVersion), s.server.config.Schema), 0
}

func textRow(columns ...string) *pgproto3.DataRow {
	r := &pgproto3.DataRow{}
	for _, text := range columns {
		r.Values = append(r.Values, []byte(text))
	}
	return r
}

// answerJob returns the result of a query that no client has sent.
func (s *seed) answerJob(sql string, args []byte) int64 {
	compacts := strings.Contains(sql, ".compact(")
	if !compacts && !strings.Contains(sql, ".end_leases(") {
		return 1
	}
	if s.roleOnlyReads {
		s.Errorf("a role that only reads must run no job: %s", sql)
	}
	s.checkJobs()
	if !compacts {
		s.expired = time.Now()
		return 0
	}
	every := min(s.server.config.History/10, 30*time.Second)
	if len(s.unpinned) == 0 && time.Until(s.compactAt) > time.Second && s.server.calmFor() > every+connectTimeout {
		s.Errorf("a compaction must have work: it comes %v early", time.Until(s.compactAt))
	}
	maps.DeleteFunc(s.unpinned, func(rev int64, _ time.Time) bool { return bytes.Contains(args, bigint(rev)) })
	if s.backlog > 0 {
		s.backlog, s.compactAt = s.backlog-1, time.Now()
		return compactRows
	}
	s.compactAt = time.Now().Add(every)
	return 0
}

func (s *seed) checkJobs() {
	if s.roleOnlyReads || s.server.calmFor() < 2*connectTimeout {
		return
	}
	for i, due := range slices.AppendSeq([]time.Time{s.expired, s.compactAt}, maps.Values(s.unpinned)) {
		if time.Since(due) > 2*time.Second {
			s.Errorf("a job must run when it is due: the %s is %v late", []string{"end of leases", "compaction", "pin"}[min(i, 2)], time.Since(due))
		}
	}
}

// checkReports compares them with what the server has answered.
func (s *seed) checkReports() {
	problem, note := s.server.StartProblem(), s.server.VacuumNote()
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	isRefused := !s.server.refusedAt.IsZero() && time.Since(s.server.refusedAt) >= 10*time.Second
	mayBeRefused := time.Since(s.server.lastRefusal) < refusalEndsWithin
	if want := isRefused || s.toldUnfit; (problem != nil) != want && (want || !mayBeRefused) {
		s.Errorf("a problem of the next start must be reported while it lasts: refused: %t, unfit: %t, report: %v", isRefused, s.toldUnfit, problem)
	}
	if (note == "") != (s.toldBlocker == "") {
		s.Errorf("the note on the vacuum must follow the server: %q for %q", note, s.toldBlocker)
	}
}
