package status

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"nova/internal/remedy"
	"nova/prod/admin"
	"nova/prod/meta"
	"nova/prod/usage"
)

func TestNoStarOfServeIsToBeDecommissioned(t *testing.T) {
	for name, advised := range map[string]bool{"star-a": true, "serve-standard": false} {
		if line := starLine(&admin.Node{Name: name, Unsettled: 1}, nil); strings.Contains(line, "decommission") != advised {
			t.Error(line)
		}
	}
}

// texts returns a status as nova status prints it, and as the console shows it.
func texts(t *testing.T, s *Status) (printed, page string) {
	t.Helper()
	var text, html strings.Builder
	if err := errors.Join(s.Print(&text), parts.ExecuteTemplate(&html, "status", viewOf(s, nil))); err != nil {
		t.Fatal(err)
	}
	return text.String(), html.String()
}

// runningStatus is the status of a healthy cluster whose server and auditor are one process.
func runningStatus(inUse int64) *Status {
	s := pebbleStatus(inUse, usage.Report{})
	s.Verdict, s.UnservedClasses = Healthy, []string{"express"}
	s.Stars = []admin.Node{{Name: "star-a", State: "alive", Alive: true, Classes: []string{"standard"}}}
	s.Servers = []Server{{Name: "star-a", State: "serving", Leads: 2}}
	s.Auditors = []Auditor{{Name: "auditor-a", Shards: []int{0, 1}}}
	s.Duties = []Duty{{Name: "teardown", State: Idle}, {Name: "denorm", State: Idle}}
	s.Usage.unbilled, s.Copy.OneDisk = true, true
	return s
}

func TestASingleServerLeavesOutWhatDoesNotApply(t *testing.T) {
	s := runningStatus(100)
	for _, single := range []bool{false, true} {
		s.single = single
		printed, page := texts(t, s)
		for _, word := range []string{"star-a", "auditor-a", "leads", "forwards", "teardown", "Pebble holds", "Pebble growth"} {
			if strings.Contains(printed, word) == single || strings.Contains(page, word) == single {
				t.Errorf("single: %t, and the word %q:\n%s\n%s", single, word, printed, page)
			}
		}
		if strings.Contains(printed, "express") == single || strings.Contains(printed+page, "S3") {
			t.Errorf("single: %t:\n%s\n%s", single, printed, page)
		}
	}
}

func TestASingleServerShowsWhatMatters(t *testing.T) {
	s := runningStatus(600)
	s.single, s.Duties[1].State = true, AtWork
	s.Stars = append(s.Stars, admin.Node{Name: "serve-express", State: "dead", Unsettled: 1})
	printed, page := texts(t, s)
	for _, want := range []string{"serving, with 2 active streams", "serve-express", "denorm", "Pebble holds"} {
		if !strings.Contains(printed, want) || !strings.Contains(page, want) {
			t.Errorf("%q is missing:\n%s\n%s", want, printed, page)
		}
	}
}

// The manual of release 0.13 has a script that waits for these lines.
func TestAFleetHasOneLineForEachProcess(t *testing.T) {
	s := runningStatus(100)
	s.Auditors = append(s.Auditors, Auditor{Name: "auditor-b", Shards: []int{2}})
	printed, _ := texts(t, s)
	lines := regexp.MustCompile(`star-. +alive|auditor-.+ holds`).FindAllString(printed, -1)
	if len(lines) != 3 || !strings.Contains(printed, "holds 1 of the 3 parts") || !strings.Contains(printed, "serving, leads 2 active streams") {
		t.Error(printed)
	}
}

func TestOnlyEtcdIsCalledEtcd(t *testing.T) {
	for _, c := range []Config{{Setup: remedy.Directory}, {Setup: remedy.Postgres, IsPostgres: true}, {Setup: remedy.Fleet}} {
		c.Meta = func(context.Context) (meta.Database, error) { return nil, errors.New("no connection") }
		silent := StatusOf(t.Context(), c)
		_, page := texts(t, &silent)
		troubled := Status{Etcd: []meta.Member{{Name: "m", Alarms: []string{"its disk is full"}}}}
		troubled.judge(&c)
		for _, text := range []string{page, troubled.Reasons[0], troubled.Reasons[1]} {
			if strings.Contains(text, "etcd") != (c.Setup == remedy.Fleet) {
				t.Errorf("setup %d: %s", c.Setup, text)
			}
		}
	}
}
