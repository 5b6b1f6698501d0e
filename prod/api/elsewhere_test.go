package api_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/api"
)

func TestAnotherStarServesTheStream(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	far := serve(t, api.Config{})
	far.creates("x", "y")
	near := serve(t, api.Config{})
	near.service.Elsewhere = func(at api.Address) string {
		if at.Stream == "x" {
			return far.URL
		}
		return ""
	}
	near.creates("y")
	near.does("POST", "/streams/x/records", `{"records":[{"body":"a"}],"match_seq_num":0}`, 200, `"start":{"seq_num":0`)
	near.does("POST", "/streams/x/records", `{"records":[{"body":"a"}],"match_seq_num":0}`, 412, `{"seq_num_mismatch":1}`)
	near.appends("x", "b")
	near.does("GET", "/streams/x/records?seq_num=0", "", 200, `"body":"b"`)
	near.does("GET", "/streams/x/records/tail", "", 200, `"seq_num":2`)
	far.does("GET", "/streams/x/records/tail", "", 200, `"seq_num":2`)
	if got := near.events("x/records?seq_num=0&wait=0").next(); !strings.Contains(got, `"body":"b"`) {
		t.Error(got)
	}
	for name, set := range protocols {
		t.Run(name, func(t *testing.T) {
			a := near.session(set, "POST", "x/records")
			tail := near.session(set, "GET", "x/records").batch().Tail.SeqNum
			for i := range uint64(3) {
				a.send(batch("c"))
				a.acked(tail + i)
			}
			wrong := batch("d")
			wrong.MatchSeqNum = new(uint64(0))
			a.send(wrong)
			a.ended(412, "seq_num_mismatch")
		})
	}

	// Two stars that take each other for the one: the request does not go round.
	far.service.Elsewhere = func(api.Address) string { return near.URL }
	near.does("POST", "/streams/x/records", `{"records":[{}]}`, 502, "hot_server")
}

func TestTheOtherStarIsAway(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := serve(t, api.Config{})
	s.creates("x")
	away := s.refusingURL()
	s.service.Elsewhere = func(api.Address) string { return away }
	s.does("POST", "/streams/x/records", `{"records":[{}]}`, 502, "hot_server")
	s.does("GET", "/streams/x/records?seq_num=0", "", 502, "hot_server")

	// A star that took the request and said nothing may have done anything.
	mute := serve(t, api.Config{Service: silence{s.service}})
	s.service.Elsewhere = func(api.Address) string { return mute.URL }
	s.does("POST", "/streams/x/records", `{"records":[{}]}`, 500, `"other"`)
	s.does("GET", "/streams/x/records?seq_num=0", "", 503, "unavailable")
}

// silence breaks every connection off.
type silence struct{ api.Service }

func (silence) Resolve(context.Context, api.Request) (api.Stream, *api.Destination, error) {
	panic(http.ErrAbortHandler)
}

func TestLongAnswersComeFromTheOtherStar(t *testing.T) {
	t.Parallel()
	far, near := serve(t, api.Config{}), serve(t, api.Config{})
	far.creates("x")
	long := strings.Repeat("x", 1<<19)
	for range 6 {
		far.appends("x", long)
	}
	near.service.Elsewhere = func(api.Address) string { return far.URL }
	b, err := io.ReadAll(near.send("GET", "/streams/x/records?seq_num=0", "", "Accept", "text/plain").Body)
	if err != nil || len(b) != 6*(len(long)+1) {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}
