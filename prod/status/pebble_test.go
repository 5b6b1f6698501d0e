package status

import (
	"errors"
	"regexp"
	"strings"
	"testing"

	"nova/core/plan"
	"nova/internal/remedy"
	"nova/prod/auditlog"
	"nova/prod/meta"
	"nova/prod/usage"
)

// ofEtcd matches what is true only of etcd. Flags keep its name, and records are compacted on every metastore.
var ofEtcd = regexp.MustCompile(`(^|[^-])etcd|(been|never|,) compacted|compacts? (etcd|its history)|not compacted|defragment|empty pages|fit into|PostgreSQL|for history|leader|alarm`)

func pebbleStatus(inUse int64, report usage.Report) *Status {
	members := []meta.Member{{Name: "nova", Answers: true, Leads: true, Engine: meta.PebbleVersion, Bytes: 200, InUse: inUse, Quota: 1000}}
	s := &Status{Metastore: etcdName, Etcd: members, Usage: usageOf(members, []usage.Report{report}, 5000)}
	s.Usage.Revisions = 1
	s.Usage.price(nil)
	return s
}

func TestTheStatusOfPebbleGivesItsOwnRemedies(t *testing.T) {
	for _, c := range []struct {
		inUse, spans int64
		partial      bool
		report       usage.Report
		want         string
	}{
		{inUse: 400, spans: 300, report: usage.Report{Uncompacted: warnUncompacted, Heap: 64, MostWaitingRows: 1}},
		{inUse: 760, spans: 600, want: "Pebble uses 76% of its quota, mostly for uncompacted appends, and new streams are refused: lower the load"},
		{inUse: 760, spans: 10, want: "of several kinds, and new streams are refused: delete streams, or start with a larger --etcd-quota-mib"},
		{inUse: 760, partial: true, want: "check the auditors"},
		{report: usage.Report{Uncompacted: warnUncompacted + 1}, want: "Pebble has kept one revision for 3h"},
		{report: usage.Report{BackupOvertaken: true}, want: "raise its --etcd-history"},
		{report: usage.Report{Heap: 65}, want: "(its heap is at 65% of the limit): if the server has GOMEMLIMIT, raise that; otherwise double --memory-mib"},
	} {
		s := pebbleStatus(c.inUse, c.report)
		s.Usage.Partial = c.partial
		s.Usage.addRows("spans", rowSum{100, float64(c.spans)})
		s.Reasons = s.Usage.problems(&Config{Setup: remedy.Directory})
		if got := strings.Join(s.Reasons, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
		var text strings.Builder
		if err := s.Print(&text); err != nil {
			t.Fatal(err)
		}
		hasLines := strings.Contains(text.String(), "in use of 1000 B, 200 B on disk") && strings.Contains(text.String(), "Pebble holds  uncompacted appends")
		if wrong := ofEtcd.FindString(text.String()); wrong != "" || !hasLines {
			t.Errorf("%+v: the status has %q, or lacks Pebble's lines:\n%s", c, wrong, &text)
		}
	}
}

func TestRoundsOfTheCauseMemoryAreExplained(t *testing.T) {
	for want, u := range map[string]Usage{
		"uncompacted appends wait": pebbleStatus(1, usage.Report{}).Usage,
		"with --take-over a full compaction (cause: memory) begins once 300 or more wait. " +
			"For fewer full compactions, raise --memory-mib, which lets more uncompacted appends wait and makes takeovers longer": pebbleStatus(1, usage.Report{MostWaitingRows: 300}).Usage,
	} {
		u.explainRewrites(auditlog.Rewrites{Rounds: map[plan.Cause]int64{plan.CauseMemory: 3}}, &Config{})
		if got := u.Rewrites.line(); !strings.HasSuffix(got, want) {
			t.Errorf("%s; want the end %q", got, want)
		}
	}
}

func TestASilentDirectoryIsNotCalledEtcd(t *testing.T) {
	silent, cause := []meta.Member{{Problem: "connection refused"}}, errors.New("no member of etcd answers")
	for setup, want := range map[remedy.Setup]string{
		remedy.Directory: "the metastore does not answer (connection refused): the server is probably not running: start nova serve with this --data",
		remedy.Fleet:     cause.Error(),
	} {
		if got := setup.Error((&Config{Setup: setup}).noMember(silent, cause)).Error(); got != want {
			t.Errorf("%s; want %s", got, want)
		}
	}
}

func TestASilentDirectoryIsNotCalledByItsSocket(t *testing.T) {
	s := NoAnswerOf([]meta.Member{{Address: "unix:///data/run/etcd"}}, errors.New("no answer"))
	s.silent = (&Config{Setup: remedy.Directory}).silentName()
	var printed strings.Builder
	if err := s.Print(&printed); err != nil || strings.Contains(printed.String(), "unix:") {
		t.Error(&printed, err)
	}
}
