package mirror

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"nova/core"
	"nova/internal/sizes"
)

// A run must list its source before two more backups are made, and a day's slots can fill thousands of
// pages. So a long listing goes on in several ranges at a time. Like any listing, it has every object that
// exists throughout.
const (
	serialPages  = 8  // a range that is longer is divided
	rangePages   = 4  // that a range should have
	numberDigits = 16 // of a slot, a stream or a revision in a key
)

// lister lists one prefix of a store.
type lister struct {
	page     func(ctx context.Context, prefix, after string) (core.Reply, error)
	requests chan struct{} // has a token for each one in flight
}

// keyRange is the keys with a prefix in (after, last]. Without last it has no end.
type keyRange struct{ prefix, after, last string }

func (r keyRange) endsBefore(key string) bool { return r.last != "" && r.last < key }

// list returns the objects of a range in the order of their keys.
func (l lister) list(ctx context.Context, r keyRange) (all []core.Item, err error) {
	for pages, width := 1, 4; ; pages++ {
		l.requests <- struct{}{}
		reply, err := l.page(ctx, r.prefix, r.after)
		<-l.requests
		if err != nil {
			return nil, err
		}
		for _, item := range reply.Items {
			if r.endsBefore(item.Key) {
				return all, nil
			}
			all, r.after = append(all, item), item.Key
		}
		if !reply.More || r.last != "" && r.after == r.last {
			return all, nil
		}
		if pages < sizes.Limit(serialPages, 2) {
			continue
		}
		parts := r.divide(reply.Items, width)
		found, err := l.listEach(ctx, parts)
		if err != nil {
			return nil, err
		}
		if n := len(parts); n > 0 {
			all, r.after, width = append(all, slices.Concat(found...)...), parts[n-1].last, min(2*width, abreast)
			if len(found[n-1]) == 0 { // The numbers have ended, and the next folder may be short.
				width = 4
			}
		}
	}
}

func (l lister) listEach(ctx context.Context, ranges []keyRange) ([][]core.Item, error) {
	found := make([][]core.Item, len(ranges))
	all, ctx := errgroup.WithContext(ctx)
	for i, r := range ranges {
		all.Go(func() (err error) {
			found[i], err = l.list(ctx, r)
			return err
		})
	}
	return found, all.Wait()
}

// divide returns up to n adjacent ranges at the beginning of r. It takes the page before r, finds the
// number in which its keys differ, and assumes that they go on as densely. A wrong guess only costs requests.
func (r keyRange) divide(page []core.Item, n int) (parts []keyRange) {
	if len(page) < 2 {
		return nil
	}
	first, last, same := page[0].Key, page[len(page)-1].Key, 0
	for same < min(len(first), len(last)) && first[same] == last[same] {
		same++
	}
	stem := last[:strings.LastIndexAny(last[:same], "/-")+1]
	from, isFrom := leadingNumber(first[len(stem):])
	to, isTo := leadingNumber(last[len(stem):])
	folder := max(stem[:strings.LastIndexByte(stem, '/')+1], r.prefix)
	for after, number := r.after, to; isFrom && isTo && len(parts) < n; {
		number += (to - from) * rangePages
		bound := fmt.Sprintf("%s%0*x", stem, numberDigits, number)
		if bound <= after || r.endsBefore(bound) {
			break
		}
		parts, after = append(parts, keyRange{folder, after, bound}), bound
	}
	return parts
}

func leadingNumber(text string) (uint64, bool) {
	if len(text) < numberDigits {
		return 0, false
	}
	number, err := strconv.ParseUint(text[:numberDigits], 16, 64)
	return number, err == nil
}
