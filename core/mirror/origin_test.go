package mirror

import (
	"testing"

	"nova/core"
	"nova/core/keys"
)

func TestTheOriginOfABucket(t *testing.T) {
	const attempt, began = "PROCESS/-/1", 1000
	here, there, directory := SiteOf("s3://here/nova"), SiteOf("s3://there/nova"), SiteOf("directory /data/objects")
	term := core.Item{Key: keys.TermObject(1, 4)}
	in := func(site Site, noncePrefix string, more ...string) Provenance {
		p := Provenance{Site: site, NewestNonce: noncePrefix + attempt, Listed: []core.Item{term}}
		for _, key := range more {
			p.Listed = append(p.Listed, core.Item{Key: key})
		}
		return p
	}
	unused := func(p Provenance, at core.Ms) Provenance {
		p.Unused, p.Began = true, at
		return p
	}
	choice := func(site Site, tokens Tokens) string {
		return in(site, "").ChoiceKey(Origin{At: began, Tokens: tokens})
	}
	own, replica, undecided := Origin{}, Origin{IsCopy: true}, Origin{IsCopy: true, At: began}
	revoked := Origin{IsCopy: true, At: began, Tokens: RevokeTokens}
	for name, test := range map[string]struct {
		facts Provenance
		want  Origin
	}{
		"its own bucket":                  {in(here, here.NoncePrefix()), own},
		"under another scheme":            {in(SiteOf("gs://here/nova"), here.NoncePrefix()), own},
		"a directory that was moved":      {in(SiteOf("directory /mnt/objects"), directory.NoncePrefix()), own},
		"a term of release 0.11":          {in(here, ""), own},
		"no readable term":                {Provenance{Site: here}, own},
		"several buckets in release 0.13": {in(here, SeveralSites.NoncePrefix()), own},
		"one of several buckets":          {in(here, NoncePrefixOfSeveral([]Site{there, here})), own},
		"a move from a directory":         {in(here, directory.NoncePrefix(), MovesPrefix+"a1"), own},
		"a replica":                       {in(here, there.NoncePrefix()), replica},
		"a replica of one of several":     {in(here, NoncePrefixOfSeveral([]Site{there, directory})), replica},
		"a replica after a move":          {in(here, there.NoncePrefix(), MovesPrefix+"a1"), replica},
		"an upload":                       {in(here, directory.NoncePrefix()), replica},
		"an upload that was restored":     {in(here, directory.NoncePrefix(), MovesPrefix+Restored), replica},
		"a copy":                          {unused(in(directory, directory.NoncePrefix()), began), undecided},
		"an interrupted restore":          {in(directory, directory.NoncePrefix(), choice(directory, RevokeTokens)), revoked},
		"one without a choice":            {in(directory, directory.NoncePrefix(), choice(directory, "")), undecided},
		"one with two choices":            {in(here, here.NoncePrefix(), choice(here, KeepTokens), choice(here, RevokeTokens)), undecided},
		"a copy that was mended since":    {unused(in(here, "", choice(here, KeepTokens)), began+1), Origin{IsCopy: true, At: began + 1}},
		"a replica of a restored copy":    {in(here, there.NoncePrefix(), choice(there, KeepTokens)), replica},
		"a copy that has served":          {in(here, here.NoncePrefix(), choice(here, RevokeTokens), keys.TermObject(2, 1)), own},
	} {
		if got := test.facts.Decide(""); got != test.want {
			t.Errorf("%s: %+v, want %+v", name, got, test.want)
		}
		for _, given := range []Tokens{KeepTokens, RevokeTokens} {
			want := test.want
			if want.IsCopy {
				want.Tokens = given
			}
			if got := test.facts.Decide(given); got != want {
				t.Errorf("%s, with %s: %+v, want %+v", name, given, got, want)
			}
		}
	}
}

func TestTheSitesOfSeveralBucketsReadAsBefore(t *testing.T) {
	if site := SiteIn(NoncePrefixOfSeveral([]Site{"a", "b"}) + "PROCESS/-/1"); site != SeveralSites {
		t.Errorf("the site is %q", site)
	}
}
