package store

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/prod/store/provider"
)

// Reserved begins the keys of a cluster that are not the core's: its own object, and
// what Probe writes. Whoever lists a whole store passes over them.
const Reserved = "nova/"

// clusterKey is where the object stands that says whose the keys beside it are.
const clusterKey = Reserved + "cluster"

// clusterBytes is more than a cluster's object ever has.
const clusterBytes = 64 << 10

// NewID is the id of a new cluster: no other has it, ever.
func NewID() string {
	b := make([]byte, 16)
	_, _ = rand.Read(b) // it never fails
	return hex.EncodeToString(b)
}

// isID reports whether the first part of a key may be a cluster's id.
func isID(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == 16 && s == strings.ToLower(s)
}

// WrongStore is the error of whoever asked a store for the cluster's object and got a
// definite answer that is not that object. Nothing that the store says counts then.
type WrongStore struct {
	Store   core.Store
	Cluster format.Cluster // whose it should be
	Found   string         // in its place
	Denied  bool           // the bucket refuses the read, and may be the right one
}

func isDenied(err error) bool {
	wrong, ok := errors.AsType[*WrongStore](err)
	return ok && wrong.Denied
}

func (w *WrongStore) Error() string {
	if w.Denied {
		return fmt.Sprintf("store %s denies access to %s (check the credentials and their policy): %s", w.Store, w.Cluster, w.Found)
	}
	return fmt.Sprintf("store %s does not belong to %s: %s", w.Store, w.Cluster, w.Found)
}

// BelongsTo asks whether the bucket is one of a cluster's. A WrongStore says that it is
// not; any other error, that the store did not answer.
func (s *Store) BelongsTo(ctx context.Context, c format.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	return repeat(ctx, core.KFetch, func(ctx context.Context) error { return s.askCluster(ctx, s.e.http, c) })
}

func (s *Store) askCluster(ctx context.Context, via provider.Sender, want format.Cluster) error {
	wrong := func(format string, args ...any) error {
		return &WrongStore{Store: s.name, Cluster: want, Found: fmt.Sprintf(format, args...)}
	}
	got, err := s.readCluster(ctx, via, want.ID)
	for reads := 1; err == nil && got != want && reads < core.DamagedReads; reads++ {
		got, err = s.readCluster(ctx, via, want.ID)
	}
	remedy := fmt.Sprintf("if only that object is lost or damaged, run %s %s, with --from-backup if the metastore is lost or stopped",
		s.e.spell.Command("nova bucket repair-identity"), s.name)
	key := s.e.root + want.ID + "/" + clusterKey
	var f *Fault
	switch {
	case err == nil && got == want:
		return nil
	case err == nil && got.ID == "?" && !s.e.about.Networked:
		return wrong("%s has %q in place of the cluster's name, in %s (%s)", s.place(), got.Name, key, remedy)
	case err == nil && got.ID == "?":
		return wrong("%s answers with %q in place of the cluster's name: is this the store's address? It was asked for %s (%s)", s.place(), got.Name, key, remedy)
	case err == nil:
		return wrong("%s holds in its place %s, in %s (%s)", s.place(), got, key, remedy)
	case !errors.As(err, &f) || outcome(f) == core.Unknown || f.Code == "ExpiredToken" || f.Code == "TokenRefreshRequired":
		return err
	case outcome(f) == core.Absent:
		return wrong("%s has no object %s (%s)", s.place(), key, remedy)
	case f.noBucket():
		return wrong("there is no bucket %s at %q", s.bucket, s.e.url)
	}
	return &WrongStore{Store: s.name, Cluster: want, Denied: true, Found: fmt.Sprintf("%s does not let it be seen: %v", s.place(), f)}
}

// readCluster reads the object of a cluster.
func (s *Store) readCluster(ctx context.Context, via provider.Sender, id string) (c format.Cluster, err error) {
	key := s.e.root + id + "/" + clusterKey
	began := time.Now()
	body, err := s.medium.openFresh(ctx, via, key)
	if err != nil {
		return c, fmt.Errorf("read %s in %s: %w", key, s.place(), faultOf(core.KFetch, err))
	}
	s.e.reads.add(time.Since(began))
	defer func() { _ = body.Close() }()
	text, err := io.ReadAll(io.LimitReader(body, clusterBytes))
	if err != nil {
		return c, fmt.Errorf("read %s in %s: %w", key, s.place(), err)
	}
	if json.Unmarshal(text, &c) != nil || c.ID == "" {
		return format.Cluster{ID: "?", Name: fmt.Sprintf("%.100s", text)}, nil
	}
	c.Name = format.CutNotice(c.Name)
	return c, nil
}

// readClusterDirectly is readCluster past the guard, with retries.
func (s *Store) readClusterDirectly(ctx context.Context, id string) (c format.Cluster, err error) {
	policy := usual
	policy.Within = pageWithin
	err = policy.ByDefault(ctx, func(ctx context.Context) (_ bool, err error) {
		c, err = s.readCluster(ctx, s.e.http, id)
		for reads := 1; err == nil && c.ID == "?" && reads < core.DamagedReads; reads++ { // The answer may have been blank.
			c, err = s.readCluster(ctx, s.e.http, id)
		}
		return isFinal(core.KFetch, err), err
	})
	return c, err
}

func (s remote) openFresh(ctx context.Context, via provider.Sender, key string) (io.ReadCloser, error) {
	content, err := s.objects.Get(ctx, via, provider.Read{Key: key, Fresh: true})
	return content.Body, err
}

// MarkFormat overwrites the cluster's object with that of format v, which older releases refuse.
func (s *Store) MarkFormat(ctx context.Context, c format.Cluster, v format.Version) error {
	if err := s.BelongsTo(ctx, c); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	return s.putCluster(ctx, c, v, true)
}

// RewriteCluster replaces the cluster's object, which is missing or damaged. It refuses a bucket that
// has nothing of the cluster.
func (s *Store) RewriteCluster(ctx context.Context, c format.Cluster, v format.Version) error {
	if used, err := s.hasObjectsOf(s.newListing(ctx, s.e.http), c.ID); !used {
		return cmp.Or(err, fmt.Errorf("%s holds nothing of %s: check the address, the volume and --s3-prefix; if its objects are lost for good, see nova bucket retire --help", s.place(), c))
	}
	// A policy that forbids overwrites still lets a missing object be created.
	if err := s.putCluster(ctx, c, v, true); err != nil && s.putCluster(ctx, c, v, false) != nil {
		return err
	}
	return s.BelongsTo(ctx, c)
}

// hasObjectsOf reports whether a folder has an object where a cluster keeps them. Other programs may
// have folders with such names too.
func (s *Store) hasObjectsOf(l *listing, id string) (bool, error) {
	for _, prefix := range []string{Reserved, "chain/", "data/"} {
		if found, err := s.medium.hasKeys(l, s.e.root+id+"/"+prefix); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// Unidentified is a cluster of which only the folder is known.
func Unidentified(id string) format.Cluster {
	return format.Cluster{ID: id, Name: "?", Made: "?", By: "?"}
}

// clusterIn says whose a folder is.
func (s *Store) clusterIn(l *listing, id string) (_ format.Cluster, found bool, err error) {
	c, err := s.readClusterDirectly(l.ctx, id)
	if f, ok := errors.AsType[*Fault](err); ok && outcome(f) == core.Absent {
		found, err = s.hasObjectsOf(l, id)
		return Unidentified(id), found, err
	}
	if c.ID != id {
		c = Unidentified(id)
	}
	return c, err == nil, err
}

func (s *Store) putCluster(ctx context.Context, c format.Cluster, v format.Version, replace bool) error {
	c.Name += v.Notice()
	text, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("write down %s: %w", c, err)
	}
	return s.medium.putIdentity(ctx, s.e.root+c.ID+"/"+clusterKey, string(text), replace)
}

func (s remote) putIdentity(ctx context.Context, key, text string, replace bool) error {
	// Whoever writes this object writes the same text, so the request may be repeated.
	err := repeat(ctx, core.KCreate, func(ctx context.Context) error { return s.putText(ctx, s.e.http, key, text, replace) })
	if err == nil {
		return nil
	}
	switch f := faultOf(core.KCreate, err); {
	case outcome(f) == core.Unknown:
		err = f
	case outcome(f) != core.Refused:
	case replace:
		err = fmt.Errorf("%s%s: %w", s.e.about.ToOverwrite, s.e.about.Permissions, err)
	case f.lacking():
		err = s.e.notImplementedError(f)
	default:
		err = fmt.Errorf("%s: %w", s.e.about.Permissions, err)
	}
	return fmt.Errorf("write %s in %s: %w", key, s.place(), err)
}

// WriteCluster makes the bucket one of a cluster's, unless it is one already. Any
// endpoint can do it.
func (s *Store) WriteCluster(ctx context.Context, c format.Cluster, v format.Version) error {
	key := s.e.root + c.ID + "/" + clusterKey
	for try := 1; ; try++ {
		err := s.putCluster(ctx, c, v, false)
		if errors.Is(err, ErrAbility) {
			return err
		}
		// Whatever was answered, the object that stands is what counts.
		got, rerr := s.readClusterDirectly(ctx, c.ID)
		wasBlank := err == nil && rerr != nil && outcome(faultOf(core.KFetch, rerr)) == core.Absent
		switch {
		case wasBlank && try < usual.Tries: // The first answer of a server has none to be compared with.
		case rerr != nil:
			return errors.Join(err, rerr)
		case got != c:
			return fmt.Errorf("write %s in %s: it already holds %s", key, s.place(), got)
		default:
			return nil
		}
	}
}

// Clusters names every cluster that has keys in the bucket, whoever the endpoint's
// is, by name. One whose object is missing or damaged is Unidentified.
func (s *Store) Clusters(ctx context.Context) ([]format.Cluster, error) {
	l := s.newListing(ctx, s.e.http)
	folders, err := s.medium.folders(l)
	if err != nil {
		return nil, err
	}
	var all []format.Cluster
	for _, folder := range folders {
		id := strings.TrimSuffix(strings.TrimPrefix(folder, s.e.root), "/")
		if !isID(id) {
			continue
		}
		if c, found, err := s.clusterIn(l, id); err != nil {
			return nil, err
		} else if found {
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b format.Cluster) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return all, nil
}
