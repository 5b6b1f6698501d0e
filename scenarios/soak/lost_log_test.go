package soak

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// The bucket loses the log object with a revocation, and the server its directory. A later log object names the
// lost one, or else a later slot does. The takeover refuses until the object is back.
func TestATakeoverRefusesWithoutALogObject(t *testing.T) {
	tier.Processes(t)
	for name, goOn := range map[string]func(*served, *client.Client){
		"before two creations": func(s *served, c *client.Client) {
			for _, stream := range []string{"one", "two"} {
				s.must(c.Stream(client.DefaultBasin, stream).Create(s.t.Context(), s2.StreamConfig{}))
			}
		},
		"before an append": (*served).appendToLogs,
	} {
		t.Run(name, func(t *testing.T) {
			s := newServed(t)
			first := s.takeOver(0)
			c := s.Client(time.Minute, first)
			s.must(c.Stream(client.DefaultBasin, "logs").Create(t.Context(), s2.StreamConfig{}))
			s.appendToLogs(c)
			s.issue(c, "revoked")
			s.run(true, "", "backup", "now", "--data", s.dir+"0")
			s.must(c.RevokeToken(t.Context(), "revoked"))
			revocation, aside := s.newestLog(), filepath.Join(t.TempDir(), "object")
			goOn(s, c)
			first.Kill()
			s.must(os.Rename(revocation, aside))

			refused := s.with("--data", s.dir+"1", "--take-over")
			if err := refused.Start(s.nova); err == nil {
				t.Fatal("the server takes over without the revocation")
			}
			for _, want := range []string{filepath.Base(revocation) + " is missing", "a revoked token", "--accept-loss"} {
				if log := s.logOf(refused); !strings.Contains(log, want) {
					t.Errorf("the refusal lacks %q:\n%s", want, log)
				}
			}

			s.must(os.Rename(aside, revocation))
			for token, err := range s.Client(time.Minute, s.takeOver(2)).Tokens(t.Context(), "") {
				t.Errorf("after the takeover there is the token %q: %v", token.ID, err)
			}
		})
	}
}

// The commands that vouch for a restore find the hole at which it would refuse.
func TestChecksAndCopiesFindAHoleInTheLog(t *testing.T) {
	tier.Processes(t)
	s := newServed(t)
	c, data := s.Client(time.Minute, s.takeOver(0)), s.dir+"0"
	s.run(true, "", "backup", "now", "--data", data)
	s.issue(c, "first")
	lost := s.newestLog()
	s.issue(c, "second")
	s.must(os.Remove(lost))
	s.run(false, filepath.Base(lost), "backup", "verify", "--data", data)
	s.run(false, filepath.Base(lost), "backup", "copy", "--data", data, "--to", t.TempDir())
	for range 2 {
		s.run(true, "", "backup", "now", "--data", data)
	}
	s.run(true, "", "backup", "verify", "--data", data)
	s.run(true, "", "backup", "copy", "--data", data, "--to", t.TempDir())
}

// newestLog returns the file of the newest log object.
func (s *served) newestLog() string {
	logs, err := filepath.Glob(filepath.Join(s.BucketsDir(), "served", "*", "nova", "log", "*"))
	s.must(err)
	return slices.Max(logs)
}

func (s *served) appendToLogs(c *client.Client) {
	_, err := c.Stream(client.DefaultBasin, "logs").Append(s.t.Context(), client.Batch{Records: []client.Record{client.Text("line")}})
	s.must(err)
}
