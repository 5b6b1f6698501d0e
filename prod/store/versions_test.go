package store_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/tier"
	"nova/prod/store"
)

// versioned shows a bucket as versioned, with some lifecycle rules.
func versioned(rules string, next quirk) quirk {
	return func(w http.ResponseWriter, r *http.Request) bool {
		for query, answer := range map[string]string{"versioning": "<Status>Enabled</Status>", "lifecycle": rules} {
			if r.URL.Query().Has(query) {
				_, _ = fmt.Fprintf(w, "<Configuration>%s</Configuration>", answer)
				return true
			}
		}
		return next != nil && next(w, r)
	}
}

// Spec B7.
func TestProbeOfVersionedBuckets(t *testing.T) {
	tier.Long(t)
	const versions = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
	const both = versions + "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>"
	const refused = "--s3-allow-versioning"
	rule := func(filter, action string) string {
		return "<Rule><Status>Enabled</Status><Filter>" + filter + "</Filter>" + action + "</Rule>"
	}
	for name, c := range map[string]struct {
		rules        string
		config       store.Config
		quirk        quirk
		fails, warns string
	}{
		"no rule":                   {fails: refused},
		"no rule, but the flag":     {config: store.Config{AllowVersioning: true}},
		"a rule":                    {rules: rule("", both)},
		"a rule for Nova's prefix":  {rules: rule("<Prefix>team/</Prefix>", both), config: store.Config{Prefix: "team"}},
		"a rule that keeps markers": {rules: rule("", versions), warns: "ExpiredObjectDeleteMarker"},
		"a disabled rule":           {rules: strings.Replace(rule("", both), "Enabled", "Disabled", 1), fails: refused},
		"a rule for another prefix": {rules: rule("<Prefix>logs/</Prefix>", both), fails: refused},
		"a rule for large objects":  {rules: rule("<ObjectSizeGreaterThan>9999</ObjectSizeGreaterThan>", both), fails: refused},
		"a rule for tagged objects": {rules: rule("<Tag><Key>k</Key><Value>v</Value></Tag>", both), fails: refused},
		"a rule that keeps a version": {fails: refused,
			rules: strings.Replace(rule("", both), "<NoncurrentDays>", "<NewerNoncurrentVersions>1</NewerNoncurrentVersions><NoncurrentDays>", 1)},
		"the flag, and a rule that expires live objects": {config: store.Config{AllowVersioning: true}, fails: "expires objects",
			rules: rule("", "<Expiration><Days>30</Days></Expiration>")},
		"405 for a delete marker": {rules: rule("", both), fails: "a HEAD of a deleted key", quirk: refusing(405, "MethodNotAllowed", func(r *http.Request) bool {
			return r.Method == http.MethodHead && strings.HasSuffix(r.URL.Path, "/deleted")
		})},
	} {
		t.Run(name, func(t *testing.T) {
			s, log := provider(t, c.config, versioned(c.rules, c.quirk))
			onlyCosts := c.fails == refused
			if onlyCosts { // That stops only a cluster that does not use the bucket yet.
				c.fails, c.warns = "", refused
			}
			err := s.CheckNew(t.Context(), format.Cluster{ID: store.NewID()})
			if strings.Contains(fmt.Sprint(err), refused) != onlyCosts {
				t.Errorf("a new cluster: %v", err)
			}
			if _, err := s.Probe(t.Context()); (err != nil) != (c.fails != "") || !strings.Contains(fmt.Sprint(err), c.fails) {
				t.Errorf("%v, want %q", err, c.fails)
			}
			want := min(len(c.warns), 1)
			if onlyCosts { // Whether delete markers pile up depends on the rule.
				want += log.saying("ExpiredObjectDeleteMarker")
			}
			if log.saying("level=") != want || (want > 0 && log.saying(c.warns) != 1) {
				t.Errorf("%d lines are logged, want %q", log.saying("level="), c.warns)
			}
		})
	}
}

func TestADeleteMarkerIsNoObject(t *testing.T) {
	tier.Processes(t)
	server := embeddedtest.StartBlockingMarkers(t, "kept")
	e, err := store.Connect(store.Config{URL: server.URL, AccessKey: server.AccessKey, SecretKey: server.SecretKey, InUse: true})
	must(t, err)
	t.Cleanup(e.Close)
	s, err := e.Store("kept", store.Bucket{Name: "kept"})
	must(t, err)
	answer := core.Obj{Store: "kept", Key: store.CopiesKey}
	for range 2 {
		_, err = s.Probe(t.Context())
		must(t, err)
		do(t, s, core.Stat(answer), nil, core.OK)
		do(t, s, core.Create(answer, nil, soon()), body("x"), core.Exists)
		do(t, s, core.Delete(answer), nil, core.OK)
		do(t, s, core.Create(answer, nil, soon()), body("x"), core.Refused)
	}
}

// Spec B7.
func TestHiddenVersioningOnlyWarnsANewCluster(t *testing.T) {
	s, log := provider(t, store.Config{}, func(w http.ResponseWriter, r *http.Request) bool {
		w.Header().Set("X-Amz-Version-Id", "1")
		if r.Method == http.MethodDelete {
			w.Header().Set("X-Amz-Delete-Marker", "true")
		}
		return refusing(403, "AccessDenied", func(r *http.Request) bool { return r.URL.Query().Has("versioning") })(w, r)
	})
	must(t, s.CheckNew(t.Context(), format.Cluster{ID: store.NewID()}))
	if _, err := s.Probe(t.Context()); err != nil || log.saying("--s3-allow-versioning") != 1 {
		t.Errorf("the probe returns %v, and logs:\n%s", err, &log.text)
	}
}
