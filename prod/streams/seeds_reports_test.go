package streams

import (
	"fmt"
	"strings"

	"nova/internal/testkit/steptest"
	"nova/prod/access/tenant"
	"nova/prod/s2"
	"nova/prod/usage"
)

// checkTails requires that a list has each stream's id, and an end between that of its refs before and its tail.
func (q *question) checkTails(list s2.TailList, prefix string, absorbed map[string]uint64) {
	b, _ := q.current()
	for _, got := range list.Streams {
		info, _ := q.storedAs(got.Name)
		m, end := b.streams[got.Name], uint64(0)
		if got.MinTail != nil {
			end = *got.MinTail
		}
		isSame := got.ID == fmt.Sprint(info.ID) && (got.Cipher != nil) == m.encrypted
		if !isSame || end < absorbed[got.Name] || end > m.end() || (end > 0) != (got.LastTimestamp > 0) {
			q.Fatalf("a list must have true ids and tails: it has %s, and the rows say %+v", q.json(got), info)
		}
	}
	q.same("the origin", s2.ListOrigin{Cluster: q.cluster.Identity().ID, Generation: 1, Scope: list.Scope}, list.ListOrigin)
	names := q.at.Basin + "/" + prefix
	if q.token != nil && !strings.HasPrefix(prefix, q.token.streams) {
		names = q.at.Basin + " nothing"
		if prefix == "" {
			names = q.at.Basin + "/" + q.token.streams
		}
	}
	q.scopes[[2]string{names, list.Scope}] = true
	for other := range q.scopes {
		if (other[0] == names) != (other[1] == list.Scope) {
			q.Fatalf("lists must have the same scope exactly if they cover the same names: %v", q.scopes)
		}
	}
}

// absorbed returns where the refs of the current basin's streams end.
func (s *seed) absorbed() map[string]uint64 {
	b, _ := s.current()
	ends := map[string]uint64{}
	for _, name := range streamNames {
		if b.streams[name] != nil {
			info, _ := s.storedAs(name)
			ends[name] = info.End
		}
	}
	return ends
}

// checkStoredBytes requires that a tenant at rest stores what the streams in its scope do.
func (s *seed) checkStoredBytes() {
	measure := func(id tenant.ID) int64 {
		bytes, err := usage.MeasureTenant(s.Context(), s.cluster, id)
		must(s, err)
		return bytes
	}
	scope := tenant.ID{BasinIsPrefix: true, StreamIsPrefix: true}
	scope.Basin, scope.Stream = steptest.Pick(s.Case, "basins", "", "test-o", "test-"), steptest.Pick(s.Case, "streams", "", "a/")
	var want int64
	for _, basin := range []string{basinName, "test-other"} {
		for _, name := range streamNames {
			if strings.HasPrefix(basin, scope.Basin) && strings.HasPrefix(name, scope.Stream) {
				want += measure(tenant.ID{Basin: basin, Stream: name})
			}
		}
	}
	s.same("the stored bytes", want, measure(scope))
}

// auditLog requires that the line of each change says who has sent it, through whichever server and route.
type auditLog struct{ *seed }

func (l auditLog) Write(line []byte) (int, error) {
	text := string(line)
	namesSender := strings.Contains(text, " from=proxy ") && strings.Contains(text, " forwarded_for=client")
	if strings.Contains(text, " op=") && !namesSender {
		l.Errorf("the log must name the sender of a change: %s", text)
	}
	return len(line), nil
}
