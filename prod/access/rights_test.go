package access

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/prod/s2"
)

var names = []string{"a", "aa", "aab", "ab", "b", "ba", "bb", "c"}

func drawName(t *rapid.T) string {
	return rapid.SampledFrom(append([]string{""}, names...)).Draw(t, "name")
}

func TestAListShowsExactlyWhatIsAllowed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rights := Rights{Grants: []Grant{{Ops: OpsOf(s2.OpRead), Basins: All}}}
		for range rapid.IntRange(1, 4).Draw(t, "grants") {
			rights.Grants = append(rights.Grants, Grant{Ops: OpsOf(s2.OpListBasins), Basins: Set{drawName(t), rapid.Bool().Draw(t, "prefix")}})
		}
		list := func(by Rights, l s2.List) ([]string, bool, error) {
			all := slices.DeleteFunc(slices.Clone(names), func(n string) bool {
				return n <= l.StartAfter || !strings.HasPrefix(n, l.Prefix) || by.Check(n, "", s2.OpListBasins) != nil
			})
			return all[:min(len(all), l.Limit)], len(all) > l.Limit, nil
		}
		listing := Listing[string]{Op: s2.OpListBasins, Name: strings.Clone, Fetch: func(l s2.List) ([]string, bool, error) { return list(Everything, l) }}
		for limit := 1; limit < 6; limit++ {
			for _, ask := range []s2.List{{Limit: limit}, {Prefix: drawName(t), StartAfter: drawName(t), Limit: limit}} {
				want, wantMore, _ := list(rights, ask)
				if got, more, err := listing.Page(rights, ask); err != nil || more != wantMore || !slices.Equal(got, want) {
					t.Fatalf("%+v: %v %t %v, want %v %t", ask, got, more, err, want, wantMore)
				}
			}
		}
	})
}

func TestNoTokenIssuesMoreThanItHolds(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	issuer := Rights{ExpiresAt: now.Add(time.Hour), Grants: []Grant{{OpsOf(s2.OpIssueToken, s2.OpRead), Set{Name: "my-basin"}, Set{"a/", true}, Set{"t/", true}}}}
	for change, allowed := range map[string]bool{
		`"id":"t/2"`: true,
		`"id":"u"`:   false,
		`"scope":{"basins":{"exact":"my-basin"},"streams":{"prefix":"a/b"},"access_tokens":{"exact":"t/1"}}`: true,
		`"scope":{"basins":{"prefix":"my-basin"}}`:                                                           false,
		`"scope":{"streams":{"prefix":"a"}}`:                                                                 false,
		`"scope":{"streams":{"exact":"b"}}`:                                                                  false,
		`"scope":{"access_tokens":{"prefix":""}}`:                                                            false,
		`"scope":{"ops":["read","trim"]}`:                                                                    false,
		`"scope":{"op_groups":{"stream":{"read":true}}}`:                                                     false,
		`"expires_at":"2030-01-01T01:00:00Z"`:                                                                true,
		`"expires_at":"2030-01-01T01:00:01Z"`:                                                                false,
		`"expires_at":"1970-01-01T00:00:00Z"`:                                                                false,
	} {
		ask := s2.TokenInfo{ID: "t/1", Scope: s2.Scope{Ops: []s2.Op{s2.OpRead}}}
		if err := s2.DecodeJSON([]byte("{"+change+"}"), &ask); err != nil {
			t.Fatal(err)
		}
		if got, err := issuer.Delegate(ask, now); (err == nil) != allowed || allowed && !got.ExpiresAt.Equal(issuer.ExpiresAt) {
			t.Errorf("%s: expires %v, %v", change, got.ExpiresAt, err)
		}
	}
}

func TestTheFirstTokenHoldsEverything(t *testing.T) {
	if got := RightsOf(s2.TokenInfo{Scope: FileScope("*", "", []string{"read", "append", "manage"})}); !slices.Equal(got.Grants, Everything.Grants) {
		t.Errorf("%+v", got)
	}
}
