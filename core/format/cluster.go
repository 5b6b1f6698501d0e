package format

import (
	"fmt"
	"slices"

	"nova/core"
)

// Cluster says which cluster something belongs to. It stands in the metastore and in
// every bucket of the cluster, and never changes.
type Cluster struct {
	ID   string `json:"id"` // random; it begins every key that the cluster has in a bucket
	Name string `json:"name"`
	Made string `json:"made"` // when, as people write it
	By   string `json:"by"`   // who made it, and on which machine
}

// String names the cluster for people.
func (c Cluster) String() string {
	return fmt.Sprintf("cluster %q (id %s, made %s by %s)", c.Name, c.ID, c.Made, c.By)
}

// Membership is the value of the cluster's row: who the cluster is, the stores
// that carry the same in an object, and what its processes agree on.
type Membership struct {
	Cluster
	Stores []core.Store // the first is the home of settled objects
	Agreement
	Upgrade Upgrade
	Retired []core.Store // those of Stores that are out of use for good; only from Format3 on
}

// Home is the store of the settled objects, or "" while the cluster has no store.
func (m Membership) Home() core.Store {
	if len(m.Stores) == 0 {
		return ""
	}
	return m.Stores[0]
}

// WithHome returns the row with another of its stores as the home.
func (m Membership) WithHome(home core.Store) Membership {
	if i := slices.Index(m.Stores, home); i > 0 {
		m.Stores = slices.Concat([]core.Store{home}, m.Stores[:i], m.Stores[i+1:])
	}
	return m
}

// IsRetired reports whether a store is out of use for good.
func (m Membership) IsRetired(s core.Store) bool { return slices.Contains(m.Retired, s) }

// MaxClusterStores is how many stores a cluster has at most.
const MaxClusterStores = 256

// Encode is the value of the cluster's row.
func (m Membership) Encode() string {
	w := beginValue(tagMembership, 128+16*len(m.Stores))
	name, agreement := m.stored()
	w.text(m.ID)
	w.text(name)
	w.text(m.Made)
	w.text(m.By)
	w.stores(m.Stores)
	w.agreement(agreement)
	if len(m.Retired) > 0 {
		w.stores(m.Retired)
	}
	return w.end()
}

// DecodeMembership decodes the cluster's row.
func DecodeMembership(v string) (Membership, error) {
	var m Membership
	r := openValue(tagMembership, v)
	m.ID = r.text()
	m.Name = r.text()
	m.Made = r.text()
	m.By = r.text()
	m.Stores = r.storesUpTo(MaxClusterStores)
	m.Agreement = r.agreement()
	if r.rest != "" {
		m.Retired = r.storesUpTo(MaxClusterStores)
		r.check(len(m.Retired) > 0, "an empty list of retired stores")
	}
	r.check(m.ID != "", "a cluster without an id")
	if err := r.finish(); err != nil {
		return Membership{}, err
	}
	m.parseNotice()
	return m, nil
}

// Agreement is what the processes of a cluster rely on each other for. An auditor with a shorter
// grace than readers count on would delete what they still read, and one with another number of
// shards would not see every marker.
type Agreement struct {
	ReadGrace, PlanTTL, FooterLife core.Ms
	RequestLife, OrphanGrace, Skew core.Ms
	Shards                         uint64
}

// AgreementOf is the part of a process's dials that others rely on.
func AgreementOf(d *core.Dials) Agreement {
	return Agreement{d.ReadGrace, d.PlanTTL, d.FooterLife, d.RequestLife, d.OrphanGrace, d.Skew, uint64(d.Shards)}
}

// Adopt makes dials keep the agreement.
func (a Agreement) Adopt(d *core.Dials) {
	d.ReadGrace, d.PlanTTL, d.FooterLife = a.ReadGrace, a.PlanTTL, a.FooterLife
	d.RequestLife, d.OrphanGrace, d.Skew, d.Shards = a.RequestLife, a.OrphanGrace, a.Skew, int(a.Shards)
}

func (w *writer) agreement(a Agreement) {
	for _, t := range [...]core.Ms{a.ReadGrace, a.PlanTTL, a.FooterLife, a.RequestLife, a.OrphanGrace, a.Skew} {
		w.ms(t)
	}
	w.uvarint(a.Shards)
}

func (r *reader) agreement() (a Agreement) {
	for _, t := range [...]*core.Ms{&a.ReadGrace, &a.PlanTTL, &a.FooterLife, &a.RequestLife, &a.OrphanGrace, &a.Skew} {
		*t = r.ms()
	}
	a.Shards = r.uvarint()
	return a
}
