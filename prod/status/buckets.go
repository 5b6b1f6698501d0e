package status

import (
	"context"
	"slices"

	"nova/core"
	coreadmin "nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/admin"
)

// Bucket is a store, and what the cluster has in it.
type Bucket struct {
	Store
	Stars  []string `json:"stars"`  // that write to it now
	Chains int      `json:"chains"` // that may still have slots in it
	// Misplaced counts the settled objects in it, unless it is the home, up to MostMisplaced.
	Misplaced int `json:"misplaced"`
}

// MostMisplaced bounds Bucket.Misplaced.
const MostMisplaced = 1000

// Buckets lists the cluster's buckets, the home first.
func (o *Overview) Buckets(ctx context.Context) ([]Bucket, error) {
	nodes, err := admin.Nodes(ctx, o.Metadata)
	if err != nil {
		return nil, err
	}
	chains, err := o.chainsByStore(ctx)
	if err != nil {
		return nil, err
	}
	var all []Bucket
	for _, s := range o.lookAtStores(ctx) {
		name := core.Store(s.Name)
		b := Bucket{Store: s, Stars: []string{}, Chains: chains[name]}
		for i := range nodes {
			if slices.Contains(nodes[i].Replicas, name) {
				b.Stars = append(b.Stars, nodes[i].Name)
			}
		}
		if s.Answers && !s.Home {
			page, err := o.stores[name].Do(ctx, core.List(name, coreadmin.SettledPrefix, "", MostMisplaced), nil)
			if b.Misplaced = len(page.Items); err != nil {
				b.Answers, b.Problem = false, err.Error()
			}
		}
		all = append(all, b)
	}
	return all, nil
}

// chainsByStore counts the chains that are not both settled and trimmed to their cut. Rows that do not
// decode are left to nova verify.
func (o *Overview) chainsByStore(ctx context.Context) (map[core.Store]int, error) {
	chains := map[core.Store]int{}
	var constants format.ChainConst
	var head format.ChainHead
	from, end := keys.ChainsRange()
	_, err := o.Rows(ctx, 0, from, end, func(r core.Row) error {
		switch _, _, part, _ := keys.ParseChain(r.Key); part {
		case keys.PartConst:
			constants, _ = format.DecodeChainConst(r.Val)
		case keys.PartHead:
			head, _ = format.DecodeChainHead(r.Val)
		case keys.PartTrim:
			if cursors, _ := format.DecodeChainTrim(r.Val); head.State != format.ChainSettled || cursors.Trimmed < head.Cut {
				for _, store := range constants.Stores {
					chains[store]++
				}
			}
		}
		return nil
	})
	return chains, err
}
