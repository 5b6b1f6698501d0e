package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/memory"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

type inGeneration struct {
	*memory.Service
	generation uint32
}

func (s inGeneration) Origin() (string, uint32) { return "cluster", s.generation }

// replace makes the server one of a generation, whose stream has a record for each word. Its length is its timestamp.
func (r *rebooting) replace(generation uint32, words string, trimTo uint64) {
	r.stop()
	service := memory.New(basin)
	service.TrimAfter = 0
	unseen := &rebooting{t: r.t, api: api.New(api.Config{Service: inGeneration{Service: service, generation: generation}})}
	unseen.start()
	var batch client.Batch
	for word := range strings.FieldsSeq(words) {
		batch.Records = append(batch.Records, client.Record{Record: client.Text(word).Record, Timestamp: new(uint64(len(word)))})
	}
	s, ctx := unseen.stream(), r.t.Context()
	err := errors.Join(s.Create(ctx, s2.StreamConfig{}), errorOf(s.Append(ctx, batch)))
	if err == nil && trimTo > 0 {
		err = s.Trim(ctx, trimTo)
	}
	if unseen.stop(); err != nil {
		r.t.Error(err)
	}
	r.api = unseen.api
	r.start()
}

func TestAFollowerChecksItsPositionAfterARestore(t *testing.T) {
	for name, c := range map[string]struct {
		from, trimTo   uint64
		restored, want string
		err            error
		warnings       int
	}{
		"nothing is lost":            {restored: "a b c d", want: "a b c d"},
		"nothing is lost, from tail": {from: 3, restored: "a b c d", want: "d"},
		"grown again":                {restored: "a new1 new2 new3", want: "a b c", err: client.ErrDiverged},
		"grown again, from tail":     {from: 3, restored: "a new1 new2 new3", err: client.ErrDiverged},
		"equal timestamps":           {restored: "a x y z", want: "a b c", err: client.ErrDiverged},
		"one shorter":                {restored: "a b", want: "a b c", err: client.ErrDiverged},
		"much shorter":               {restored: "a", want: "a b c", err: client.ErrDiverged},
		"trimmed":                    {restored: "a b c d", trimTo: 3, want: "a b c d", warnings: 1},
		"trimmed to the tail":        {restored: "a b c", trimTo: 4, want: "a b c", warnings: 1},
	} {
		for _, generation := range []uint32{3, 1, 2} {
			if generation == 2 && c.warnings > 0 { // That looks like a trim.
				c.warnings = 0
			}
			withRebooting(t, func(t *testing.T, r *rebooting) {
				r.replace(2, "a b c", 0)
				var got, warnings []string
				var failure error
				s, ended := r.stream(client.OnWarning(func(text string) { warnings = append(warnings, text) })), make(chan struct{})
				go func() {
					defer close(ended)
					for record, err := range s.Read(t.Context(), client.From(c.from), client.FollowUntil(time.Now().Add(time.Minute))) {
						if _, isCommand := record.Command(); err == nil && !isCommand {
							got = append(got, string(record.Body))
						}
						failure = err
					}
				}()
				time.Sleep(30 * time.Second)
				r.replace(generation, c.restored, c.trimTo)
				if <-ended; !slices.Equal(got, strings.Fields(c.want)) || !errors.Is(failure, c.err) || len(warnings) != c.warnings {
					t.Errorf("%s, generation %d: %q, with the warnings %q and the error %v", name, generation, got, warnings, failure)
				}
			})
		}
	}
}
