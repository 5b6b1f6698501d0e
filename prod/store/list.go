package store

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
	"nova/core/keys"
	"nova/prod/store/provider"
)

// listPage is how many keys S3 lists at once, at most.
const listPage = 1000

func (s remote) listKeys(l *listing, op core.Op) (core.Reply, error) {
	reply, err := s.findKeys(l, op)
	for i := range reply.Items {
		item := &reply.Items[i]
		if item.Size >= 0 {
			continue
		}
		if err := l.repeat(func(ctx context.Context) (err error) {
			item.Size, err = measure(ctx, l.via, s.objects, item.Key)
			return err
		}); err != nil {
			return unknown("the listing lacks the size of %s/%s: %w", s.name, item.Key, faultOf(core.KStat, err))
		}
	}
	return reply, err
}

// findKeys is listKeys, but gives a size of -1 where a page has none.
func (s remote) findKeys(l *listing, op core.Op) (core.Reply, error) {
	if s.express && op.Num == 1 && (op.Key == s.e.prefix+keys.SlotsPrefix || op.Off == 1) {
		return (&slotSearch{listing: l, after: op.End, anySlot: op.Off == 1}).run(op.Key)
	}
	return s.listObjects(l, op.Key, op.End, int(op.Num))
}

func (s remote) hasKeys(l *listing, prefix string) (bool, error) {
	for page, err := range l.pages(provider.Query{Prefix: prefix, Max: 1}) {
		if err != nil {
			return false, fmt.Errorf("list %s in %s: %w", prefix, s.place(), faultOf(core.KList, err))
		} else if len(page.Objects) > 0 {
			return true, nil
		}
	}
	return false, nil
}

// listObjects lists at most limit objects under prefix, after a key. It asks for one
// more than it needs, because servers do not agree on what they say of the rest
// when they were asked for exactly what there is.
func (s *Store) listObjects(l *listing, prefix, after string, limit int) (core.Reply, error) {
	if limit < 1 {
		return refuse("list %s/%s*: a limit of %d", s.name, prefix, limit)
	}
	if s.express {
		return s.listUnsorted(l, prefix, after, limit)
	}
	q := provider.Query{Prefix: prefix, After: after}
	reply := core.Reply{}
	for len(reply.Items) <= limit {
		q.Max = min(limit+1-len(reply.Items), listPage)
		page, err := l.page(q)
		if err != nil {
			return failed(core.KList, err)
		}
		reply.Items = append(reply.Items, listedItems(page.Objects, prefix, after)...)
		if q.Token = page.Next; q.Token == "" {
			break
		}
	}
	if len(reply.Items) > limit {
		reply.Items, reply.More = reply.Items[:limit:limit], true
	}
	return reply, nil
}

var errCutOff = errors.New("the listing is cut off, and does not say where to continue")

// brokenOff is the answer to a listing that says that it is not whole, and does
// not say how to go on: what it shows is no proof of what it does not (G10).
func brokenOff(store core.Store, prefix string) (core.Reply, error) {
	return core.Reply{Outcome: core.Unknown}, fmt.Errorf("list %s/%s*: %w", store, prefix, errCutOff)
}

// listedItems are the entries of a listing that were asked for.
func listedItems(from []provider.Object, prefix, after string) []core.Item {
	var to []core.Item
	for _, o := range from {
		if strings.HasPrefix(o.Key, prefix) && o.Key > after {
			to = append(to, core.Item{Key: o.Key, Size: o.Size})
		}
	}
	return to
}

// listUnsorted lists a directory bucket, whose listings are in no order, begin
// nowhere but at their beginning and take only prefixes that end in "/": all of
// it is walked for each page, and the smallest keys are kept.
func (s *Store) listUnsorted(l *listing, prefix, after string, limit int) (core.Reply, error) {
	var keep keyHeap
	for page, err := range l.pages(provider.Query{Prefix: prefix[:strings.LastIndexByte(prefix, '/')+1]}) {
		if err != nil {
			return failed(core.KList, err)
		}
		for _, it := range listedItems(page.Objects, prefix, after) {
			if len(keep) <= limit {
				heap.Push(&keep, it)
			} else if it.Key < keep[0].Key {
				keep[0] = it
				heap.Fix(&keep, 0)
			}
		}
	}
	all := []core.Item(keep)
	slices.SortFunc(all, func(a, b core.Item) int { return strings.Compare(a.Key, b.Key) })
	if len(all) > limit {
		return core.Reply{Items: all[:limit:limit], More: true}, nil
	}
	return core.Reply{Items: all}, nil
}

// keyHeap has its greatest key on top.
type keyHeap []core.Item

func (h keyHeap) Len() int           { return len(h) }
func (h keyHeap) Less(i, j int) bool { return h[i].Key > h[j].Key }
func (h keyHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *keyHeap) Push(x any)        { *h = append(*h, x.(core.Item)) }
func (h *keyHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	*h = old[:len(old)-1]
	return x
}

// listUploads lists the unfinished uploads of exactly one key. The prefix is the
// whole key (one server takes nothing less; a directory bucket only what ends in
// "/"), the page as large as it may be (another server refuses a second one), and
// a server that has never seen an upload may say that there is none such.
func (s *Store) listUploads(ctx context.Context, key string) (core.Reply, error) {
	prefix := key
	if s.express {
		prefix = key[:strings.LastIndexByte(key, '/')+1]
	}
	in := &s3.ListMultipartUploadsInput{Bucket: &s.bucket, Prefix: &prefix, MaxUploads: aws.Int32(listPage)}
	reply := core.Reply{}
	for {
		out, err := s.pageOfUploads(ctx, in)
		if err != nil {
			if r, err := failed(core.KListUploads, err); r.Outcome != core.OK {
				return r, err
			}
			return reply, nil
		}
		for i := range out.Uploads {
			u := &out.Uploads[i]
			if aws.ToString(u.Key) == key {
				reply.Items = append(reply.Items, core.Item{Key: key, Upload: *u.UploadId})
			}
		}
		if !aws.ToBool(out.IsTruncated) || !s.express && aws.ToString(out.NextKeyMarker) > key {
			return reply, nil
		}
		if len(out.Uploads) == 0 || aws.ToString(out.NextKeyMarker) == "" {
			return brokenOff(s.name, key)
		}
		in.KeyMarker, in.UploadIdMarker = out.NextKeyMarker, out.NextUploadIdMarker
	}
}

// listUploadsUnder lists the unfinished uploads whose keys begin with prefix.
func (s *Store) listUploadsUnder(ctx context.Context, prefix string) (reply core.Reply, err error) {
	reply.More, err = s.Uploads(ctx, func(it core.Item) {
		if it.Key = s.e.prefix + it.Key; strings.HasPrefix(it.Key, prefix) {
			reply.Items = append(reply.Items, it)
		}
	})
	if err != nil {
		return unsure(err)
	}
	return reply, nil
}
