package host

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"nova/prod/s2"
)

// opGroups is the table of docs/reference/codes.md.
var opGroups = map[string]string{
	"account.read":  "list-basins list-access-tokens list-locations get-default-location account-metrics",
	"account.write": "create-basin reconfigure-basin delete-basin issue-access-token revoke-access-token set-default-location",
	"basin.read":    "get-basin-config list-streams basin-metrics",
	"basin.write":   "create-stream reconfigure-stream delete-stream",
	"stream.read":   "get-stream-config check-tail read stream-metrics",
	"stream.write":  "append trim fence",
}

func opsNamed(names string) (ops []s2.Op) {
	for name := range strings.FieldsSeq(names) {
		ops = append(ops, s2.Op(name))
	}
	return ops
}

func opsOf(s s2.Scope) []s2.Op {
	ops := slices.Clone(s.Ops)
	for group, allowed := range parseSettings(encodeJSON(s.OpGroups)) {
		if allowed == "true" {
			ops = append(ops, opsNamed(opGroups[group])...)
		}
	}
	return ops
}

func exactly(name string) *s2.ResourceSet      { return &s2.ResourceSet{Exact: &name} }
func withPrefix(prefix string) *s2.ResourceSet { return &s2.ResourceSet{Prefix: &prefix} }

func isSubset(inner, outer *s2.ResourceSet) bool {
	switch {
	case inner == nil || inner.Exact != nil && *inner.Exact == "":
		return true
	case outer == nil:
		return false
	case outer.Exact != nil:
		return inner.Exact != nil && *inner.Exact == *outer.Exact
	}
	return strings.HasPrefix(*cmp.Or(inner.Exact, inner.Prefix), *outer.Prefix)
}

// isSomeStreams reports whether a set is neither empty nor whole. A token with such a set may not delete or configure a basin.
func isSomeStreams(set *s2.ResourceSet) bool {
	return !isSubset(set, nil) && !isSubset(withPrefix(""), set)
}

func (c credential) holds(s s2.Scope) bool {
	if c.limits == nil {
		return true
	}
	own, ops := c.limits.Scope, opsOf(c.limits.Scope)
	if isSomeStreams(own.Streams) && !isSomeStreams(s.Streams) {
		ops = slices.DeleteFunc(ops, func(op s2.Op) bool { return op == s2.OpDeleteBasin || op == s2.OpReconfigureBasin })
	}
	return isSubset(s.Basins, own.Basins) && isSubset(s.Streams, own.Streams) && isSubset(s.AccessTokens, own.AccessTokens) &&
		!slices.ContainsFunc(opsOf(s), func(op s2.Op) bool { return !slices.Contains(ops, op) })
}

func (c credential) may(op string, t target) bool {
	return c.holds(s2.Scope{Ops: opsNamed(op), Basins: exactly(t.basin), Streams: exactly(t.name), AccessTokens: exactly(t.tokenID)})
}

func (c credential) mayDelegate(body string) bool {
	var asked s2.TokenInfo
	if c.limits == nil || json.Unmarshal([]byte(body), &asked) != nil {
		return true
	}
	return c.holds(asked.Scope) && (asked.ExpiresAt == nil || c.limits.ExpiresAt == nil || !asked.ExpiresAt.After(*c.limits.ExpiresAt))
}

func (c credential) autoPrefix() string {
	if c.limits == nil || !c.limits.AutoPrefixStreams {
		return ""
	}
	return *c.limits.Scope.Streams.Prefix
}

// nameOf is a stream's name as the holder sends it.
func (c credential) nameOf(stream string) string { return strings.TrimPrefix(stream, c.autoPrefix()) }

func (c credential) canName(stream string) bool {
	return strings.HasPrefix(stream, c.autoPrefix()) && c.nameOf(stream) != ""
}

// forbids reports whether the sender's token forbids a record of a batch.
func (x *exchange) forbids(b *sentBatch) bool {
	return slices.ContainsFunc(b.Records, func(r s2.AppendRecord) bool {
		c, _ := r.Command()
		return !x.user.may(cmp.Or(c.Name, "append"), x.target)
	})
}

func (u *user) drawLimits(id string) s2.TokenInfo {
	set := func(names ...string) *s2.ResourceSet {
		if u.oneIn(12) {
			return pick(u.rng, nil, exactly(""))
		}
		name := pick(u.rng, names...)
		return pick(u.rng, withPrefix(""), withPrefix(names[0]), withPrefix(name), exactly(name))
	}
	group := func() *s2.ReadWrite { return pick(u.rng, nil, &s2.ReadWrite{Read: u.oneIn(2), Write: u.oneIn(2)}) }
	s := s2.Scope{Basins: set(basin, basin, basinNames[0]), Streams: set("s", "s/", "s/a"), AccessTokens: set("g", "g1")}
	s.OpGroups = pick(u.rng, nil, &s2.OpGroups{Account: group(), Basin: group(), Stream: group()})
	s.Ops = slices.DeleteFunc(s2.AllOps(), func(op s2.Op) bool { return op != s2.OpStreamMetrics && u.oneIn(3) })
	expiry := time.Now().Add(time.Duration(1+u.rng.IntN(3)) * time.Hour).Truncate(time.Second).UTC()
	prefixed := s.Streams != nil && s.Streams.Prefix != nil && u.oneIn(2)
	return s2.TokenInfo{ID: id, Scope: s, AutoPrefixStreams: prefixed, ExpiresAt: pick(u.rng, nil, &expiry)}
}

// workAsGuest works under a drawn token, which also issues tokens that differ from it in one way.
func (u *user) workAsGuest(topics []*topic) {
	guest := u.as(u.issue(u.drawLimits("g")))
	if guest.token == "" {
		return
	}
	guest.tryEverything(topics)
	for i := range 5 {
		asked, other := *guest.limits, u.drawLimits("")
		asked.ID, asked.AutoPrefixStreams, asked.ExpiresAt = fmt.Sprint("g", i), false, nil
		pick(u.rng,
			func() { asked.Scope.Basins = other.Scope.Basins },
			func() { asked.Scope.Streams = other.Scope.Streams },
			func() { asked.Scope.AccessTokens = other.Scope.AccessTokens },
			func() { asked.Scope.OpGroups = other.Scope.OpGroups },
			func() { asked.Scope.Ops = []s2.Op{pick(u.rng, other.Scope.Ops...), pick(u.rng, other.Scope.Ops...)} },
			func() { asked.ExpiresAt = other.ExpiresAt },
		)()
		guest.issue(asked)
	}
	guest.listTokens()
	guest.revoke("g1")
	u.listTokens()
}

// tryEverything sends each kind of request that the user's token forbids, and some of any kind.
func (u *user) tryEverything(topics []*topic) {
	for _, route := range slices.Sorted(maps.Keys(routeNeeds)) {
		if q := u.sampleOf(route); u.meaningOf(q).denied {
			call[nothing](u, q, q.text, nil) // It is judged as it is answered.
		}
	}
	u.listBasins()
	u.listStreams(basin)
	for range 4 {
		if t := pick(u.rng, topics...); u.canName(t.name) {
			pick(u.rng, u.append, u.appendCommands, u.look)(t)
		}
		u.manage()
	}
}

// sampleOf draws a valid request for a route.
func (u *user) sampleOf(route string) (q request) {
	name, id := pick(u.rng, "s", "s/a", "s/ab", "other"), pick(u.rng, "g", "g10", "t")
	q.basin = pick(u.rng, basin, basin, basinNames[0], basinNames[1])
	q.text = map[string]string{
		"POST /v1/basins": fmt.Sprintf(`{"basin":%q}`, q.basin), "POST /v1/streams": fmt.Sprintf(`{"stream":%q}`, name),
		"PUT /v1/locations/default": `"nova"`,
		issueRoute:                  fmt.Sprintf(`{"id":%q,"scope":{"ops":["read"]}}`, id), appendRoute: `{"records":[{}]}`,
	}[route]
	q.method, q.path, _ = strings.Cut(strings.NewReplacer("{basin}", q.basin, "{stream}", url.PathEscape(name), "{id}", id).Replace(route), " /v1")
	if q.method == http.MethodPatch {
		q.text = "{}"
	}
	return q
}
