package access

import (
	"slices"

	"nova/prod/s2"
)

// fileRights has the operations of each right of a tokens file: those on streams, those that also
// need a whole basin, and those that need all basins.
var fileRights = map[string]struct{ streams, basin, cluster []s2.Op }{
	"read": {
		[]s2.Op{s2.OpRead, s2.OpCheckTail, s2.OpGetStreamConfig, s2.OpStreamMetrics, s2.OpListStreams, s2.OpListBasins},
		[]s2.Op{s2.OpGetBasinConfig, s2.OpBasinMetrics},
		[]s2.Op{s2.OpAccountMetrics, s2.OpListLocations, s2.OpGetDefaultLocation},
	},
	"append": {streams: []s2.Op{s2.OpAppend, s2.OpFence}},
	"manage": {
		[]s2.Op{s2.OpCreateStream, s2.OpReconfigureStream, s2.OpDeleteStream, s2.OpTrim},
		[]s2.Op{s2.OpCreateBasin, s2.OpReconfigureBasin, s2.OpDeleteBasin},
		[]s2.Op{s2.OpIssueToken, s2.OpListTokens, s2.OpRevokeToken, s2.OpSetDefaultLocation},
	},
}

// FileScope returns the scope of a line of a tokens file. The basin "*" stands for all.
func FileScope[Right ~string](basin, prefix string, may []Right) s2.Scope {
	s := s2.Scope{Basins: &s2.ResourceSet{Exact: &basin}, Streams: &s2.ResourceSet{Prefix: &prefix}}
	if basin == "*" {
		s.Basins = &s2.ResourceSet{Prefix: new("")}
	}
	for _, right := range may {
		ops := fileRights[string(right)]
		s.Ops = append(s.Ops, ops.streams...)
		if prefix == "" {
			s.Ops = append(s.Ops, ops.basin...)
		}
		if prefix == "" && basin == "*" {
			s.Ops, s.AccessTokens = append(s.Ops, ops.cluster...), &s2.ResourceSet{Prefix: new("")}
		}
	}
	return s
}

// fileRightFor says which line of a tokens file allows an operation.
func fileRightFor(op s2.Op) string {
	for right, ops := range fileRights {
		switch {
		case slices.Contains(ops.streams, op):
			return right
		case slices.Contains(ops.basin, op):
			return right + ", without a prefix"
		case slices.Contains(ops.cluster, op):
			return right + " in the basin *, without a prefix"
		}
	}
	return "none"
}
