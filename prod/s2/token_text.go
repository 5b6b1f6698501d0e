package s2

import (
	"fmt"
	"slices"
)

// Describe names the set for people. kind is "basin", "stream" or "token".
func (s *ResourceSet) Describe(kind string) string {
	switch {
	case s != nil && s.Exact != nil:
		return fmt.Sprintf("the %s %q", kind, *s.Exact)
	case s.isAll():
		return "all " + kind + "s"
	case s != nil && s.Prefix != nil:
		return fmt.Sprintf("the %ss that begin with %q", kind, *s.Prefix)
	}
	return "no " + kind
}

func (s *ResourceSet) isAll() bool { return s != nil && s.Prefix != nil && *s.Prefix == "" }

// Changes describes everything that the holder of a scope can change, in phrases that follow "It can".
func (s Scope) Changes() (phrases []string) {
	allowed := s.Usable()
	add := func(phrase string, anyOf ...Op) bool {
		has := slices.ContainsFunc(anyOf, func(op Op) bool { return slices.Contains(allowed, op) })
		if has {
			phrases = append(phrases, phrase)
		}
		return has
	}
	basins, tokens := s.Basins.Describe("basin"), s.AccessTokens.Describe("token")
	streams := s.Streams.Describe("stream") + " in " + basins
	const onUse = ", if the basin creates streams on first use"
	add("append to "+streams, OpAppend)
	add("fence "+streams, OpFence)
	add("trim "+streams, OpTrim)
	if create := "create " + streams + ", with any configuration"; !add(create, OpCreateStream) && !add(create+onUse, OpAppend) {
		add("create "+streams+", with the basin's defaults"+onUse, OpRead, OpCheckTail, OpTrim, OpFence)
	}
	add("configure "+streams+", and so let records expire and empty streams be deleted", OpReconfigureStream)
	add("delete "+streams, OpDeleteStream)
	add("create "+basins+", with any configuration", OpCreateBasin)
	add("configure "+basins+", and so the retention and encryption of all new streams there", OpReconfigureBasin)
	add("delete "+basins+", with all streams there", OpDeleteBasin)
	add("issue "+tokens+", with no more rights than its own", OpIssueToken)
	add("revoke "+tokens+", whichever basins and streams they are for", OpRevokeToken)
	return phrases
}
