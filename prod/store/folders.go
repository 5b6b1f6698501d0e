package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/store/provider"
)

// A listing shows a cluster's folder only once it has passed the deleted slots, which sort first in it. So two empty
// objects, the folder's labels, sort just before it. A listing that meets one goes on behind the folder. It still
// finds every folder without labels, so they need not be complete, and older releases ignore them.
//
// The second label is for S3, which looks for one more key before it answers.
var labelSuffixes = []string{".1.nova", ".2.nova"}

const (
	// A first page of the root that takes longer than this, and a few latencies, is passing delete markers.
	rootWithin = time.Second
	// singleEntries is how many pages then ask for one entry. The root may have many of other programs.
	singleEntries = 32
)

// LabelFolder writes the labels of the cluster's folder, unless they exist or would be of no use.
func (s *Store) LabelFolder(ctx context.Context) error {
	if !s.e.about.KeepsDeleted || s.express || !isID(s.e.cluster.ID) {
		return nil
	}
	if _, err := s.guard.admitRequest(ctx); err != nil {
		return err
	}
	for _, suffix := range labelSuffixes {
		key := s.e.root + s.e.cluster.ID + suffix
		if err := s.putText(ctx, s.http, key, "", false); err != nil && outcome(faultOf(core.KCreate, err)) != core.Exists {
			return fmt.Errorf("write %s in %s: %w", key, s.place(), faultOf(core.KCreate, err))
		}
	}
	return nil
}

// labelled returns the folders that some objects of the root are labels of.
func (s remote) labelled(objects []provider.Object) (folders []string) {
	for _, o := range objects {
		for _, suffix := range labelSuffixes {
			if name, found := strings.CutSuffix(o.Key, suffix); found && isID(strings.TrimPrefix(name, s.e.root)) {
				folders = append(folders, name+"/")
			}
		}
	}
	return folders
}

func (s remote) folders(l *listing) (all []string, _ error) {
	q := provider.Query{Prefix: s.e.root, Folders: true}
	quickly, cancel := context.WithTimeout(l.ctx, rootWithin+4*s.e.Latency())
	page, err := s.pageOfObjects(quickly, l.via, q)
	if err != nil && quickly.Err() != nil && !s.express {
		q.Max = 1
	}
	cancel()
	if !isFinal(core.KList, err) {
		page, err = l.page(q)
	}
	for ; err == nil; page, err = l.page(q) {
		labelled := s.labelled(page.Objects)
		all = append(append(all, labelled...), page.Folders...)
		if page.Next == "" {
			return slices.Compact(slices.Sorted(slices.Values(all))), nil
		}
		q.Token = page.Next
		if n := len(labelled); n > 0 && !s.express && labelled[n-1] > q.After {
			q.After, q.Token = keys.PrefixEnd(labelled[n-1]), ""
		}
		if l.read >= singleEntries {
			q.Max = 0
		}
	}
	f := faultOf(core.KList, err)
	if f.noBucket() {
		return nil, fmt.Errorf("there is no bucket %s at %q: create it", s.bucket, s.e.url)
	}
	return nil, fmt.Errorf("look for clusters in %s: %w", s.place(), f)
}
