package admin

import (
	"cmp"
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
)

// Node is a star or an auditor, alive or not.
type Node struct {
	Name  string `json:"name"`
	Kind  string `json:"kind"`  // star or auditor
	State string `json:"state"` // alive or dead; of a star also draining, swept (a decommission is under way) or decommissioned
	Alive bool   `json:"alive"`
	// Of a star: its chains, one an epoch.
	Classes   []string `json:"classes,omitempty"`
	Chains    int      `json:"chains"`
	Open      int      `json:"open"`      // a writer may append to it
	Cut       int      `json:"cut"`       // nobody may; what lies below the cut is being absorbed
	Swept     int      `json:"swept"`     // absorbed; its garbage goes once more
	Settled   int      `json:"settled"`   // nothing is left to do but to rewrite and trim its slots
	Unsettled int      `json:"unsettled"` // not settled, the open ones included
	ToAbsorb  uint64   `json:"to_absorb"` // slots below a published cut that are not absorbed
	ToTrim    uint64   `json:"to_trim"`   // slots that are absorbed and not deleted yet
	// Of a star that is alive: the buckets in use that its open chain writes to, and how many those
	// are when all answer.
	Replicas           []core.Store `json:"replicas,omitempty"`
	ConfiguredReplicas int          `json:"configured_replicas,omitempty"`
}

// Noun is the kind in a text for people.
func (n *Node) Noun() string {
	if n.Kind == "star" {
		return "server"
	}
	return n.Kind
}

// Nodes lists the auditors that are alive, and every star that is alive, has a
// chain record, or is decommissioned, at one revision.
func Nodes(ctx context.Context, c *cluster.Metadata) ([]Node, error) {
	f := nodeFold{stars: map[string]*Node{}}
	var rev int64
	cluster := func() (from, end string) { return keys.ClusterKey, keys.ClusterKey + "\x00" }
	for _, r := range []func() (from, end string){cluster, keys.StarsRange, keys.AuditorsRange, keys.DecommissionsRange, keys.MintsRange, keys.ChainsRange} {
		from, end := r()
		var err error
		if rev, err = c.Rows(ctx, rev, from, end, f.takeRow); err != nil {
			return nil, err
		}
	}
	return f.listNodes(), nil
}

// nodeFold gathers what rows say about nodes. The rows of each chain must come in the order of
// their keys.
type nodeFold struct {
	stars      map[string]*Node
	auditors   []Node
	registered map[string]int64 // by star: the revision of its registration; nil: none is alive
	cluster    format.Membership
	checkpoint uint64 // of the chain whose head was read last: the chain's trim row comes next
}

func (f *nodeFold) star(name string) *Node {
	if f.stars[name] == nil {
		f.stars[name] = &Node{Name: name, Kind: "star", State: "dead"}
	}
	return f.stars[name]
}

// takeRow takes one row. A row that does not decode is left out: nova verify reports it.
func (f *nodeFold) takeRow(r core.Row) error {
	if name, err := keys.ParseStar(r.Key); err == nil {
		n := f.star(name)
		n.Alive, n.State = true, "alive"
		if f.registered == nil {
			f.registered = map[string]int64{}
		}
		f.registered[name] = r.Rev
	} else if r.Key == keys.ClusterKey {
		f.cluster, _ = format.DecodeMembership(r.Val)
	} else if name, err := keys.ParseAuditor(r.Key); err == nil {
		f.auditors = append(f.auditors, Node{Name: name, Kind: "auditor", State: "alive", Alive: true})
	} else if name, err := keys.ParseDecommission(r.Key); err == nil {
		if g, err := format.DecodeDecommission(r.Val); err == nil {
			f.star(name).State = [...]string{format.DecommissionDraining: "draining", format.DecommissionSwept: "swept", format.DecommissionDone: "decommissioned"}[g.Phase]
		}
	} else if name, class, err := keys.ParseMint(r.Key); err == nil {
		n := f.star(name)
		n.Classes = append(n.Classes, class.String())
	} else if name, _, part, err := keys.ParseChain(r.Key); err == nil {
		f.chain(f.star(name), part, r.Val)
		f.replicas(f.star(name), part, r)
	}
	return nil
}

func (f *nodeFold) chain(n *Node, part, val string) {
	switch part {
	case keys.PartConst:
		f.checkpoint = 0
	case keys.PartHead:
		h, err := format.DecodeChainHead(val)
		n.Chains++
		if err != nil {
			return
		}
		f.checkpoint = h.Checkpoint
		switch h.State {
		case format.ChainOpen:
			n.Open++
		case format.ChainCut:
			n.Cut++
		case format.ChainSwept:
			n.Swept++
		case format.ChainSettled:
			n.Settled++
		}
		if h.State != format.ChainSettled {
			n.Unsettled++
		}
		if h.State != format.ChainOpen && h.Cut > h.Checkpoint {
			n.ToAbsorb += h.Cut - h.Checkpoint
		}
	case keys.PartTrim:
		if t, err := format.DecodeChainTrim(val); err == nil && f.checkpoint > t.Trimmed {
			n.ToTrim += f.checkpoint - t.Trimmed
		}
	}
}

// replicas takes the constants of the chains that a star has begun since it registered. The first of
// them has all the star's stores, and the last is open.
func (f *nodeFold) replicas(n *Node, part string, r core.Row) {
	if part != keys.PartConst || !n.Alive || r.Rev <= f.registered[n.Name] {
		return
	}
	if c, err := format.DecodeChainConst(r.Val); err == nil {
		n.Replicas = slices.DeleteFunc(c.Stores, f.cluster.IsRetired)
		n.ConfiguredReplicas = max(n.ConfiguredReplicas, len(n.Replicas))
	}
}

// listNodes is the stars, then the auditors, by name.
func (f *nodeFold) listNodes() []Node {
	all := make([]Node, 0, len(f.stars)+len(f.auditors))
	for _, n := range f.stars {
		all = append(all, *n)
	}
	all = append(all, f.auditors...)
	slices.SortFunc(all, func(a, b Node) int { return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.Name, b.Name)) })
	return all
}
