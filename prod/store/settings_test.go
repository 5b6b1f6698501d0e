package store_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"nova/core/format"
	"nova/internal/testkit/tier"
	"nova/prod/store"
)

const expiringRule = "<Rule><ID>old</ID><Status>Enabled</Status><Expiration><Days>30</Days></Expiration></Rule>"

// changing returns a store whose quirk can be replaced.
func changing(t *testing.T, c store.Config) (_ *store.Store, _ *lines, set func(quirk)) {
	var current atomic.Pointer[quirk]
	s, log := provider(t, c, func(w http.ResponseWriter, r *http.Request) bool {
		q := current.Load()
		return q != nil && *q != nil && (*q)(w, r)
	})
	return s, log, func(q quirk) { current.Store(&q) }
}

// says reports whether one of a verdict's dangers has some words.
func says(v store.Verdict, words string) bool {
	return strings.Contains(strings.Join(v.Dangers, "; "), words)
}

// Spec B8.
func TestOnlyANewClusterRefusesHiddenRules(t *testing.T) {
	for _, allowed := range []bool{false, true} {
		s, _ := provider(t, store.Config{AllowUnsafeLifecycle: allowed, SinglePut: true}, refusing(403, "AccessDenied", ofRules))
		err := s.CheckNew(t.Context(), format.Cluster{ID: store.NewID()})
		namesRemedies := strings.Contains(fmt.Sprint(err), "s3:GetLifecycleConfiguration") && strings.Contains(fmt.Sprint(err), "--s3-allow-unsafe-lifecycle")
		if (err == nil) != allowed || namesRemedies == allowed {
			t.Errorf("a new cluster with the flag %t: %v", allowed, err)
		}
		_, err = s.Probe(t.Context())
		must(t, err)
	}
}

func TestTheAnswerToAPutShowsAnExpiry(t *testing.T) {
	for header, expires := range map[string]bool{`expiry-date="Sun, 23 Dec 2040 00:00:00 GMT", rule-id="old"`: true, "NotImplemented": false} {
		s, _ := provider(t, store.Config{SinglePut: true}, func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("X-Amz-Expiration", header)
			return refusing(403, "AccessDenied", ofRules)(w, r)
		})
		_, err := s.Probe(t.Context())
		must(t, err)
		_, err = s.Dangers(t.Context()) // It writes nothing, and must not forget the answer.
		must(t, err)
		if v := s.Verdict(); says(v, "expires objects") != expires {
			t.Errorf("with the header %s: %+v", header, v)
		}
	}
}

func TestUnreadableSettingsKeepTheLastVerdict(t *testing.T) {
	s, _, set := changing(t, store.Config{})
	ofSettings := func(r *http.Request) bool { return r.URL.Query().Has("lifecycle") || r.URL.Query().Has("versioning") }
	for _, step := range []struct {
		name          string
		quirk         quirk
		fails, unsafe bool
	}{
		{"a new rule", versioned(expiringRule, nil), false, true},
		{"a withdrawn permission", refusing(403, "AccessDenied", ofSettings), false, true},
		{"an expired token", refusing(400, "ExpiredToken", ofSettings), false, true},
		{"a refused login", refusing(401, "Unauthorized", ofSettings), false, true},
		{"a redirect", refusing(301, "PermanentRedirect", ofSettings), false, true},
		{"a missing bucket", refusing(404, "NoSuchBucket", ofSettings), false, true},
		{"an outage", refusing(500, "InternalError", ofSettings), true, true},
		{"neither rules nor versioning", nil, false, false},
	} {
		set(step.quirk)
		dangers, err := s.Dangers(t.Context())
		v := s.Verdict()
		if (err != nil) != step.fails || says(v, "expires objects") != step.unsafe || says(v, "versioning is on") != step.unsafe {
			t.Errorf("after %s: %+v, %v", step.name, v, err)
		}
		if err == nil && len(dangers) != len(v.Dangers) {
			t.Errorf("after %s the dangers are %q, and the verdict %+v", step.name, dangers, v)
		}
	}
}

func TestOnlyADefiniteAnswerMeansNoRules(t *testing.T) {
	const ofVersions = "<Rule><Status>Enabled</Status><NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
	s, _, set := changing(t, store.Config{})
	for _, c := range []struct {
		status int
		code   string
		none   bool
	}{
		{404, "NoSuchLifecycleConfiguration", true}, {405, "MethodNotAllowed", true}, {501, "NotImplemented", true}, {400, "NotImplemented", true},
		{404, "NoSuchBucket", false}, {400, "ExpiredToken", false}, {403, "AccessDenied", false},
		{404, "", false}, {408, "RequestCanceled", false},
	} {
		set(versioned(expiringRule+ofVersions, nil))
		_, err := s.Dangers(t.Context())
		must(t, err)
		set(func(w http.ResponseWriter, r *http.Request) bool {
			return refusing(c.status, c.code, ofRules)(w, r) || versioned("", nil)(w, r)
		})
		_, err = s.Dangers(t.Context())
		if v := s.Verdict(); says(v, "expires objects") == c.none || says(v, "versioning is on") != c.none {
			t.Errorf("after %d %s: %+v, %v", c.status, c.code, v, err)
		}
	}
}

func TestAStartWarnsOfRulesThatItCannotRead(t *testing.T) {
	for _, c := range []struct {
		status             int
		code, host, advice string
	}{
		{400, "InvalidRequest", "store.test", "bucket: make sure"},
		{408, "RequestCanceled", "store.test", "bucket: make sure"},
		{403, "AccessDenied", "store.test", "allow s3:GetLifecycleConfiguration"},
		{403, "AccessDenied", "account.r2.cloudflarestorage.com.test", "a token for single buckets"},
	} {
		s, log := provider(t, store.Config{URL: "http://" + c.host, SinglePut: true}, refusing(c.status, c.code, ofRules))
		if _, err := s.Probe(t.Context()); err != nil || log.saying(c.advice) != 1 {
			t.Errorf("after %d %s, %d warnings say %q: %v", c.status, c.code, log.saying(c.advice), c.advice, err)
		}
	}
}

func TestACheckWarnsOfTheDefaultClass(t *testing.T) {
	tier.Long(t)
	for class, says := range map[string]string{
		"INTELLIGENT_TIERING": "INTELLIGENT_TIERING, which may archive", "STANDARD_IA": "STANDARD_IA, which has retrieval fees",
		"": "", "STANDARD": "", "EXPRESS_ONEZONE": "",
	} {
		s, log := provider(t, store.Config{SinglePut: true}, func(w http.ResponseWriter, r *http.Request) bool {
			isFirstObject := r.Method == http.MethodHead && strings.HasSuffix(r.URL.Path, "/version")
			if isFirstObject && class != "" {
				w.Header().Set("X-Amz-Storage-Class", class)
			}
			return isFirstObject
		})
		for _, need := range s.Examine(t.Context(), nil) {
			must(t, need.Err)
		}
		if got := log.saying("storage class"); got != min(len(says), 1) || (says != "" && log.saying(says) != 1) {
			t.Errorf("class %q gets %d warnings, want %q", class, got, says)
		}
	}
}

func ofRules(r *http.Request) bool { return r.URL.Query().Has("lifecycle") }

// Spec B8.
func TestAnAllowedRuleIsStillADanger(t *testing.T) {
	s, log := provider(t, store.Config{AllowUnsafeLifecycle: true}, versioned(expiringRule, nil))
	_, err := s.Probe(t.Context())
	must(t, err)
	if dangers := s.Verdict().Dangers; len(dangers) != 2 || log.saying("expires objects") != 1 {
		t.Errorf("the dangers are %q, and %d are logged", dangers, log.saying("expires objects"))
	}
}

func TestRecheckFindsWhatAStartWouldRefuse(t *testing.T) {
	s, log, set := changing(t, store.Config{})
	denying := func(method, suffix string) quirk {
		return refusing(403, "AccessDenied", func(r *http.Request) bool { return r.Method == method && strings.HasSuffix(r.URL.Path, suffix) })
	}
	for says, q := range map[string]quirk{
		"s3:ListBucket":       denying(http.MethodGet, "/absent"),
		"permission to write": denying(http.MethodPut, "/version"),
		"a second put of a key": func(w http.ResponseWriter, r *http.Request) bool {
			w.Header().Set("Etag", "tag")
			return r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/once") // 200, also for the second
		},
	} {
		set(versioned(expiringRule, q))
		if err := s.Recheck(t.Context()); !errors.Is(err, store.ErrAbility) || !strings.Contains(fmt.Sprint(err), says) {
			t.Errorf("%v, want %q", err, says)
		}
	}
	set(versioned(expiringRule, nil))
	must(t, s.Recheck(t.Context()))
	if v := s.Verdict(); len(v.Dangers) != 2 || log.saying("level=") > 0 {
		t.Errorf("the verdict is %+v, and %d lines are logged", v, log.saying("level="))
	}
}
