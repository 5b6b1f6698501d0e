package client_test

import (
	"maps"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	runAfterAppend   = "a run without Follow begins within seconds of an acknowledgement"
	exportUnabsorbed = "an export begins before the last records are absorbed"
	exportOfDeadStar = "an export begins just after a server has died with such records"
)

// sees reports whether a reader's prefix and token cover a stream.
func (s *seed) sees(r reader, name string) bool {
	if r == s.readers[len(s.readers)-1] {
		return strings.HasPrefix(name, "u/a")
	}
	return strings.HasPrefix(name, "u/")
}

// judgeComplete requires that a run without Follow has left out none of the first records, which were acknowledged when
// it began. The mutex is held.
func (w *worker) judgeComplete(acked int, began time.Time) {
	isRecent := false
	for name, m := range w.live {
		for r := m.last; r != nil && w.sees(w.reader, name); r = r.previous {
			if r.number >= acked {
				continue
			}
			isRecent = isRecent || began.Sub(r.ackedAt) < 5*time.Second
			if !r.out && !r.reported {
				w.Errorf("a run that succeeds must have every record that was acknowledged before it began: it lacks record %d of %q", r.seqNum, name)
			}
		}
	}
	w.coverage.Event(w.Case, runAfterAppend, isRecent)
}

// export requires that a worker without positions gets exactly the records that the streams have, right after an append.
func (s *seed) export() {
	s.startAll()
	name := steptest.Pick(s.Case, "stream", streamNames...)
	s.appendTo(name)
	as := steptest.Pick(s.Case, "reader", s.readers...)
	_, page := s.listTails("", name)
	absorbed := page.Streams[0].MinTail
	isUnabsorbed := s.sees(as, name) && (absorbed == nil || *absorbed < s.live[name].end)
	s.coverage.Event(s.Case, exportUnabsorbed, isUnabsorbed)
	if s.Below("the servers die", 2) == 1 {
		s.kill(serverNames...)
		s.start(steptest.Pick(s.Case, "server", serverNames...))
		s.coverage.Event(s.Case, exportOfDeadStar, isUnabsorbed)
	}

	got := map[string][]string{}
	over := s.transport()
	defer over.CloseIdleConnections()
	s.must(s.client(as.token, over).Work(s.Context(), client.Worker{
		Basin: client.DefaultBasin, Prefix: as.prefix,
		Handle: func(stream s2.StreamTail, records []s2.SequencedRecord) error {
			for _, record := range records {
				if _, isCommand := record.Command(); !isCommand {
					got[as.autoPrefix+stream.Name] = append(got[as.autoPrefix+stream.Name], string(record.Body))
				}
			}
			return nil
		},
		Report: func(n client.Notice) {
			if n.Missed {
				s.Errorf("an export of streams that nobody changes must miss nothing: %v", n)
			}
		},
	}))
	if want := s.bodiesFor(as); !maps.EqualFunc(got, want, slices.Equal) {
		s.Fatalf("an export must have every acknowledged record once: it has %q, want %q", got, want)
	}
}

// bodiesFor returns the records that are not trimmed, by the names of the streams that a reader sees.
func (s *seed) bodiesFor(as reader) map[string][]string {
	bodyOf, bodies := map[*modelRecord]string{}, map[string][]string{}
	for body, r := range s.records {
		bodyOf[r] = body
	}
	for name, m := range s.live {
		for r := m.last; r != nil && r.seqNum >= m.first && s.sees(as, name); r = r.previous {
			bodies[name] = slices.Insert(bodies[name], 0, bodyOf[r])
		}
	}
	return bodies
}
