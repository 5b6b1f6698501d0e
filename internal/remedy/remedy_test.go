package remedy

import (
	"fmt"
	"strings"
	"testing"
)

func TestUsersTextIsKept(t *testing.T) {
	const advice = ": run more auditors"
	texts := []string{"open /srv/etcd", "open /srv/--etcd-prefix", "its etcd-events", "store etcd"}
	for _, name := range append(Phrases(), "audits etcd", `a " and etcd`) {
		texts = append(texts, fmt.Sprintf("no %q", name), "stream "+name+" in basin some")
		if !strings.Contains(name, ": ") {
			texts = append(texts, "open stream some/"+name)
		}
	}
	for _, s := range []Setup{{Embedded, true}, {Postgres, true}, {Postgres, false}} {
		for _, text := range texts {
			if got := s.Text(text + advice); got != text+s.Text(advice) || strings.HasSuffix(got, advice) {
				t.Errorf("%+v: %s becomes %s", s, text, got)
			}
		}
	}
}

func TestACommandOnPostgresAlsoAdvisesServe(t *testing.T) {
	for _, text := range []string{"Start one: nova star", "Start one: nova auditor", "or run nova init or nova restore"} {
		if got := (Setup{Metastore: Postgres}).Text(text); !strings.Contains(got, "nova serve") {
			t.Error(got)
		}
	}
}
