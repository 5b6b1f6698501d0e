package s2

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// Op is an operation that an access token may allow.
type Op string

// The operations. Nova has no routes for metrics, but a scope may name them.
const (
	OpListBasins         Op = "list-basins"
	OpCreateBasin        Op = "create-basin"
	OpDeleteBasin        Op = "delete-basin"
	OpReconfigureBasin   Op = "reconfigure-basin"
	OpGetBasinConfig     Op = "get-basin-config"
	OpIssueToken         Op = "issue-access-token"
	OpRevokeToken        Op = "revoke-access-token"
	OpListTokens         Op = "list-access-tokens"
	OpListStreams        Op = "list-streams"
	OpCreateStream       Op = "create-stream"
	OpDeleteStream       Op = "delete-stream"
	OpGetStreamConfig    Op = "get-stream-config"
	OpReconfigureStream  Op = "reconfigure-stream"
	OpCheckTail          Op = "check-tail"
	OpAppend             Op = "append"
	OpRead               Op = "read"
	OpTrim               Op = "trim"
	OpFence              Op = "fence"
	OpAccountMetrics     Op = "account-metrics"
	OpBasinMetrics       Op = "basin-metrics"
	OpStreamMetrics      Op = "stream-metrics"
	OpListLocations      Op = "list-locations"
	OpGetDefaultLocation Op = "get-default-location"
	OpSetDefaultLocation Op = "set-default-location"
)

// AllOps returns every operation.
func AllOps() []Op {
	both := &ReadWrite{Read: true, Write: true}
	return Scope{OpGroups: &OpGroups{both, both, both}}.Allowed()
}

// ReadWrite selects the operations of a group.
type ReadWrite struct {
	Read  bool `json:"read"`
	Write bool `json:"write"`
}

func (p *ReadWrite) choose(read, write []Op) (ops []Op) {
	if p != nil && p.Read {
		ops = read
	}
	if p != nil && p.Write {
		ops = append(ops, write...)
	}
	return ops
}

// OpGroups allows operations by group.
type OpGroups struct {
	Account *ReadWrite `json:"account,omitzero"`
	Basin   *ReadWrite `json:"basin,omitzero"`
	Stream  *ReadWrite `json:"stream,omitzero"`
}

// ResourceSet is a set of names. Exactly one field is set. A nil set is empty, as is the exact name "".
type ResourceSet struct {
	Exact  *string `json:"exact,omitzero"`
	Prefix *string `json:"prefix,omitzero"`
}

// isSome reports whether the set has some names, but not all.
func (s *ResourceSet) isSome() bool { return s != nil && *cmp.Or(s.Exact, s.Prefix, new("")) != "" }

// check refuses a set that is ambiguous, or whose text no name can match.
func (s *ResourceSet) check(field string, checkName func(string) error) error {
	if s == nil {
		return nil
	}
	if (s.Exact == nil) == (s.Prefix == nil) {
		return Errorf(CodeInvalid, `scope.%s must be either {"exact": NAME} or {"prefix": PREFIX}`, field)
	}
	name := *cmp.Or(s.Exact, s.Prefix)
	err := checkName(name)
	// A prefix is valid if some name continues it. The shortest name of a basin has 8 bytes.
	if err == nil || name == "" || s.Prefix != nil && (checkName(name+"a") == nil || checkName(name+"aaaaaaa") == nil) {
		return nil
	}
	return Errorf(CodeInvalid, "scope.%s can match nothing: %v", field, err)
}

// Scope is what an access token allows.
type Scope struct {
	Basins       *ResourceSet `json:"basins,omitzero"`
	Streams      *ResourceSet `json:"streams,omitzero"`
	AccessTokens *ResourceSet `json:"access_tokens,omitzero"`
	OpGroups     *OpGroups    `json:"op_groups,omitzero"`
	Ops          []Op         `json:"ops,omitzero"`
}

// Allowed returns the union of Ops and OpGroups, sorted.
func (s Scope) Allowed() []Op {
	g := cmp.Or(s.OpGroups, &OpGroups{})
	ops := slices.Concat(s.Ops,
		g.Account.choose(
			[]Op{OpListBasins, OpListTokens, OpAccountMetrics, OpListLocations, OpGetDefaultLocation},
			[]Op{OpCreateBasin, OpDeleteBasin, OpReconfigureBasin, OpIssueToken, OpRevokeToken, OpSetDefaultLocation}),
		g.Basin.choose([]Op{OpGetBasinConfig, OpListStreams, OpBasinMetrics}, []Op{OpCreateStream, OpDeleteStream, OpReconfigureStream}),
		g.Stream.choose([]Op{OpGetStreamConfig, OpCheckTail, OpRead, OpStreamMetrics}, []Op{OpAppend, OpTrim, OpFence}))
	slices.Sort(ops)
	return slices.Compact(ops)
}

// WholeBasinOps returns the operations that change all streams of a basin, or all its new ones. A token
// that is limited to some streams cannot use them, even if its scope names them.
func WholeBasinOps() []Op { return []Op{OpDeleteBasin, OpReconfigureBasin} }

// Usable is Allowed, without the operations that the scope's limit to some streams rules out.
func (s Scope) Usable() []Op {
	if !s.Streams.isSome() {
		return s.Allowed()
	}
	return slices.DeleteFunc(s.Allowed(), func(op Op) bool { return slices.Contains(WholeBasinOps(), op) })
}

// TokenInfo describes an access token, or asks for one.
type TokenInfo struct {
	ID                string     `json:"id"`
	Scope             Scope      `json:"scope"`
	AutoPrefixStreams bool       `json:"auto_prefix_streams"` // the holder names streams without the scope's prefix
	ExpiresAt         *time.Time `json:"expires_at,omitzero"` // nil: never; in a request, when its sender's token does
}

// Check says which value is invalid.
func (t TokenInfo) Check() error {
	if err := CheckTokenID(t.ID); err != nil {
		return Errorf(CodeInvalid, "%v", err)
	}
	s, all := t.Scope, AllOps()
	for _, op := range s.Ops {
		if !slices.Contains(all, op) {
			return Errorf(CodeInvalid, "%.40q is not an operation: choose from %v", op, all)
		}
	}
	if len(s.Allowed()) == 0 {
		return Errorf(CodeInvalid, "the scope allows no operation: give ops or op_groups")
	}
	if t.AutoPrefixStreams && (s.Streams == nil || s.Streams.Prefix == nil) {
		return Errorf(CodeInvalid, "auto_prefix_streams needs a prefix in scope.streams")
	}
	return cmp.Or(s.Basins.check("basins", CheckBasinName), s.Streams.check("streams", CheckStreamName), s.AccessTokens.check("access_tokens", CheckTokenID))
}

// CheckTokenID says why no access token can have an id.
func CheckTokenID(id string) error {
	if id == "" || len(id) > 96 {
		return fmt.Errorf("the token's id has %d bytes: it must have 1 to 96", len(id))
	}
	if id == "." || id == ".." || !utf8.ValidString(id) || strings.Contains(id, "\x00") {
		return fmt.Errorf(`the token's id is %q: it must be UTF-8 without NUL, and not "." or ".."`, id)
	}
	return nil
}

// IssuedToken answers a request for an access token.
type IssuedToken struct {
	AccessToken string `json:"access_token"`
}

// TokenList answers a list of access tokens.
type TokenList struct {
	AccessTokens Page[TokenInfo] `json:"access_tokens"`
	HasMore      bool            `json:"has_more"`
}
