package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/remedy"
	"nova/prod/meta"
	"nova/prod/store"
)

// checkAgreement refuses dials that others of the cluster do not count on.
func (c *Base) checkAgreement() error {
	mine := format.AgreementOf(&c.Dials)
	if c.identity.ID == "" || mine == c.identity.Agreement {
		return nil
	}
	return remedy.AgreeOnDials.Errorf("the processes of %s have agreed on %s, and this process has %s",
		c.identity.Cluster, describe(c.identity.Agreement), describe(mine))
}

// dialsIn returns the dials with a cluster's undo window, unless another was chosen or does not fit them.
func (c *Config) dialsIn(m format.Membership) core.Dials {
	kept := c.Dials
	kept.ReadGrace = m.ReadGrace
	if !c.KeepsWindow || m.ID == "" || kept.Check() != nil {
		return c.Dials
	}
	return kept
}

// describe writes an agreement for people.
func describe(a format.Agreement) string {
	t := func(t core.Ms) time.Duration { return time.Duration(t) * time.Millisecond }
	return fmt.Sprintf("an undo window of %v (index entries cached for %v, footers for %v), unused objects kept for %v, requests of %v, clocks %v apart and %d parts of each task queue",
		t(a.ReadGrace), t(a.PlanTTL), t(a.FooterLife), t(a.OrphanGrace), t(a.RequestLife), t(a.Skew), a.Shards)
}

// InitOptions say what cluster to make.
type InitOptions struct {
	Name string // for people; "" is that of the cluster that is there already
	// Beside allows buckets that hold another cluster.
	Beside bool
	// RefuseNew, unless it is nil, is the result if neither the metastore nor a bucket holds a cluster.
	RefuseNew error
	// Checked, unless it is nil, is called once the settings and buckets have passed their checks, and before the
	// metastore is changed. It may be called again.
	Checked func() error
	// Within bounds all but the backups, whose time grows with the cluster; 0: no bound.
	Within time.Duration
}

// Init makes a cluster, or adds buckets to one. It writes the cluster's name and id into a row
// of the metastore, and into an object in every bucket. No process of a cluster starts
// without both. Last, it takes the first backups.
//
// Init may be interrupted anywhere, and finishes when it is run again. It writes the row
// first, then the objects, and then it adds the buckets to the row. So every bucket that the
// row names has had its object, and never gets a new one. If the object is missing, this is
// not the bucket that it was.
func Init(ctx context.Context, c Config, o InitOptions) (format.Membership, error) {
	i := initialization{Config: c, InitOptions: o, whole: ctx}
	var m format.Membership
	err := i.timeout.run(ctx, o.Within, func(within context.Context) (err error) {
		if m, err = i.run(within); err != nil {
			return err
		}
		return i.backUp(ctx, within, m)
	})
	if err != nil {
		return m, fmt.Errorf("make the cluster: %w", err)
	}
	return m, nil
}

// initialization is one run of Init.
type initialization struct {
	Config
	InitOptions
	endpoint *store.Endpoint // of no cluster yet: it asks whose the buckets are
	whole    context.Context // is not bounded by Within
}

func (i *initialization) run(ctx context.Context) (m format.Membership, err error) {
	if err := i.checkClasses(); err != nil {
		return m, err
	}
	i.endpoint, err = i.ConnectPlainly()
	if err != nil {
		return m, err
	}
	defer i.endpoint.Close()
	meta, err := i.Meta.Session(i.Dials.SessionTTL, i.Log)
	if err != nil {
		return m, err
	}
	if !i.Upgrading {
		if err := checkNotFormat0(ctx, meta); err != nil {
			return m, err
		}
	}
	for {
		m, at, err := readMembership(ctx, meta)
		if err != nil {
			return m, err
		}
		i.Dials = i.dialsIn(m)
		next, err := i.nextMembership(ctx, m)
		if errors.Is(err, ErrOnlyInBucket) && m.ID != "" && len(m.Stores) == 0 && !i.Upgrading {
			return format.Membership{}, errors.Join(err, i.withdraw(ctx, meta, m, at))
		}
		if i.Checked != nil && (err == nil || errors.Is(err, ErrOldFormat)) {
			err = cmp.Or(i.Checked(), err)
		}
		if err != nil || m.ID != "" && len(next.Stores) == len(m.Stores) && next.Agreement == m.Agreement {
			return m, err
		}
		// Whoever else wrote the row meanwhile, and whatever became of the transaction:
		// the next round shows.
		writes := []core.Write{core.If(at), core.IfMissing(keys.RestoringKey), core.Put(keys.ClusterKey, next.Encode())}
		if m.ID == "" && !i.Upgrading { // A cluster of format 0 without streams has left this row, which is all that its release checks.
			writes = append(writes, core.Put(keys.GenerationKey, format.EncodeGeneration(1, next.Format())))
		}
		r, err := i.commit(ctx, meta, m, next, writes)
		switch r.Outcome {
		case core.OK, core.Conflict, core.Unknown:
		default:
			return m, fmt.Errorf("write the row %s to the metastore: %w", keys.ClusterKey, cmp.Or(err, errors.New(r.Outcome.String())))
		}
	}
}

// readMembership reads the row that says which cluster this is. If there is none, the id is
// empty.
func readMembership(ctx context.Context, meta meta.Session) (m format.Membership, at core.Version, err error) {
	rows, err := meta.Get(ctx, []string{keys.ClusterKey, keys.RestoringKey})
	if err != nil {
		return m, at, fmt.Errorf("read from the metastore which cluster this is: %w", FailedRead{Err: err})
	}
	if rows[1].Outcome == core.OK {
		return m, at, ErrRestoring
	}
	if rows[0].Outcome == core.OK {
		m, err = format.DecodeMembership(rows[0].Val)
	}
	if m.Format() > format.Newest() {
		err = fmt.Errorf("%s is in format %s: %w", m.Cluster, m.Format(), ErrUnknownFormat)
	}
	return m, core.Version{Key: keys.ClusterKey, Rev: rows[0].Rev}, err
}

// nextMembership is what the row must say after m: first the new cluster without buckets, and
// then, when each bucket has its object, all of them.
func (i *initialization) nextMembership(ctx context.Context, m format.Membership) (format.Membership, error) {
	if m.ID != "" && i.Name != "" && i.Name != m.Name {
		return m, remedy.OtherMetastore.After("give its name, or none, to add buckets to it, or").Errorf("the metastore is that of %s, and not of %q", m.Cluster, i.Name)
	}
	if standard := WithoutRetired(m, i.Buckets[core.Standard]); slices.Contains(standard, string(m.Home())) { // Without the home, Init adds the successor of one that is lost.
		if err := CheckHome(m, core.Store(standard[0])); err != nil {
			return m, err
		}
	}
	var fresh []*store.Store
	for _, b := range i.AllBuckets() {
		if m.IsRetired(core.Store(b.Name)) {
			continue
		}
		s, err := i.endpoint.Store(core.Store(b.Name), b)
		if err != nil {
			return m, err
		}
		if !slices.Contains(m.Stores, s.Name()) {
			fresh = append(fresh, s)
			err = i.checkUnused(i.whole, s, m.Cluster) // It may have to pass deleted keys.
		} else if err = s.BelongsTo(ctx, m.Cluster); errors.As(err, new(*store.WrongStore)) {
			err = strayedError(ctx, s, err)
		}
		if err != nil {
			return m, err
		}
	}
	agreed := format.AgreementOf(&i.Dials)
	if err := i.CheckShards(m); err != nil {
		return m, err
	}
	if m.ID != "" && m.Agreement != agreed {
		if err := i.checkNobodyRuns(ctx, m); err != nil {
			return m, err
		}
		if agreed.ReadGrace < m.ReadGrace {
			cmp.Or(i.Log, slog.Default()).Warn("the undo window shrinks, as the flags say: what is older can no longer be recovered",
				"from", time.Duration(m.ReadGrace)*time.Millisecond, "to", time.Duration(agreed.ReadGrace)*time.Millisecond)
		}
	}
	m.Agreement = agreed
	if m.ID == "" {
		if i.RefuseNew != nil {
			return m, i.RefuseNew
		}
		if i.Name == "" {
			return m, errors.New("the metastore holds no cluster, and a new one needs a name: give --name")
		}
		if format.CutNotice(i.Name) != i.Name {
			return m, fmt.Errorf("the name %q ends like the mark of a format: choose another", i.Name)
		}
		m.Cluster = format.Cluster{ID: store.NewID(), Name: i.Name, Made: time.UnixMilli(int64(WallClock())).UTC().Format(time.RFC3339), By: Operator()}
		m.Upgrade = format.Upgrade{To: format.Newest(), Unfinished: i.Upgrading}
		return m, nil
	}
	for _, s := range fresh {
		if err := i.checkSettings(ctx, s, m.Cluster); err != nil {
			return m, err
		}
	}
	if err := CheckCurrent(m); err != nil && !i.Upgrading && len(m.Stores) > 0 { // Every other check has passed.
		return m, err
	}
	m.Stores = slices.Clone(m.Stores)
	for _, s := range fresh {
		if err := s.WriteCluster(ctx, m.Cluster, m.Format()); err != nil {
			return m, err
		}
		if err := i.checkAlone(ctx, s, m.Cluster); err != nil {
			return m, err
		}
		m.Stores = append(m.Stores, s.Name())
	}
	return m, nil
}

// checkSettings is stricter than the probe of a start, which stops no cluster for a mere cost. The buckets
// of a cluster in format 0 are in use already.
func (i *initialization) checkSettings(ctx context.Context, s *store.Store, c format.Cluster) error {
	if i.Unprobed || i.Upgrading {
		return nil
	}
	return s.CheckNew(ctx, c)
}

// CheckShards refuses another number than the cluster's: markers would be where nobody looks for them.
func (c *Config) CheckShards(m format.Membership) error {
	if m.ID != "" && m.Shards != uint64(c.Dials.Shards) {
		return fmt.Errorf("%s divides each task queue into %d parts, which cannot change, and this process expects %d: give --local-dials only if the cluster was made with it", m.Cluster, m.Shards, c.Dials.Shards)
	}
	return nil
}

// checkNobodyRuns refuses a change of what the processes of a cluster agree on while one runs.
func (i *initialization) checkNobodyRuns(ctx context.Context, m format.Membership) error {
	found, err := registered(ctx, i.Meta)
	if len(found) > 0 {
		return fmt.Errorf("%s runs, with %s: to change that to %s, stop its servers and auditors first", m.Cluster, describe(m.Agreement), describe(format.AgreementOf(&i.Dials)))
	}
	return err
}

// CheckUnused refuses a bucket that holds another cluster than c, unless Beside allows it.
func (i *initialization) checkUnused(ctx context.Context, s *store.Store, c format.Cluster) error {
	err := CheckUnused(ctx, s, c)
	if i.Beside && errors.Is(err, ErrOnlyInBucket) {
		return nil
	}
	return err
}

func CheckUnused(ctx context.Context, s *store.Store, c format.Cluster) error {
	others, err := s.Clusters(ctx)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(o format.Cluster) bool { return o.ID == c.ID })
	if len(others) == 0 {
		return nil
	}
	found := holding(s, others)
	return &onlyInBucket{found, found + ": " + ErrOnlyInBucket.Error()}
}

// holding says which clusters a bucket holds.
func holding(s *store.Store, clusters []format.Cluster) string {
	return nameIn(s.Endpoint(), s.Bucket()) + " holds " + listClusters(clusters)
}

// onlyInBucket is ErrOnlyInBucket in words that fit the state of the metastore.
type onlyInBucket struct{ found, text string }

func (e *onlyInBucket) Error() string { return e.text }
func (e *onlyInBucket) Unwrap() error { return ErrOnlyInBucket }

// OfEmptyMetastore rewords an ErrOnlyInBucket of Init for a caller who knows that the named metastore is empty.
func OfEmptyMetastore(err error, name string) error {
	if e, ok := errors.AsType[*onlyInBucket](err); ok {
		return &onlyInBucket{e.found, "the metastore in " + name + " is empty, but " + e.found}
	}
	return err
}

// ErrOnlyInBucket says that a bucket holds a cluster that the metastore does not.
var ErrOnlyInBucket = remedy.FindMetastore.Errorf("this is not its metastore")

// listClusters names clusters in a sentence.
func listClusters(cs []format.Cluster) string {
	all := make([]string, len(cs))
	for i := range cs {
		all[i] = cs[i].String()
	}
	return strings.Join(all, " and ")
}

// strayedError says that a bucket of the cluster is not there, and what is there instead.
func strayedError(ctx context.Context, s *store.Store, wrong error) error {
	others, err := s.Clusters(ctx)
	if f := (*store.Fault)(nil); errors.As(err, &f) && f.WrongRegion() {
		return wrong // It names the remedy.
	}
	if err != nil && !IsGone(wrong) {
		return wrong // It names the credentials.
	}
	if err != nil || len(others) == 0 {
		return fmt.Errorf("%w: is the store's address right, and the volume of the bucket mounted? Is --s3-prefix the one that the cluster was made with?", wrong)
	}
	return remedy.OtherMetastore.After("check the store's address, or").Errorf("%w, and holds %s", wrong, listClusters(others))
}

// Operator is who runs this process, and where.
func Operator() string {
	who := "somebody"
	if u, err := user.Current(); err == nil {
		who = u.Username
	}
	host, err := os.Hostname()
	if err != nil {
		host = "an unnamed host"
	}
	return who + "@" + host
}
