package mirror

import (
	"context"
	"errors"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
)

// listerOf lists some sorted keys in pages of a length. It calls before for each page.
func listerOf(all []string, length int, before func() error) lister {
	return lister{func(_ context.Context, prefix, after string) (reply core.Reply, _ error) {
		for _, key := range all[sort.SearchStrings(all, max(prefix, after+"\x00")):] {
			if !strings.HasPrefix(key, prefix) {
				break
			}
			if len(reply.Items) == length {
				reply.More = true
				break
			}
			reply.Items = append(reply.Items, core.Item{Key: key})
		}
		return reply, before()
	}, make(chan struct{}, abreast)}
}

var numberedKeys = map[string]func(group, n uint64) string{
	keys.SlotsPrefix: func(epoch, n uint64) string { return keys.Slot("serve-standard", epoch, n) },
	keys.LogsPrefix:  func(generation, n uint64) string { return keys.Log(uint32(generation), int64(n>>1), int(n&1)) },
	"data/": func(epoch, n uint64) string {
		return keys.Settled{Bucket: "a-b", Stream: n / 5, Epoch: epoch, First: n}.Key()
	},
}

func TestAListingInRangesHasEachKeyOnceOrFails(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		prefix := rapid.SampledFrom([]string{keys.SlotsPrefix, keys.LogsPrefix, "data/"}).Draw(t, "prefix")
		var all []string
		for range 4 {
			group, first := rapid.Uint64Range(1, 3).Draw(t, "group"), rapid.Uint64().Draw(t, "first")
			step := rapid.Uint64().Draw(t, "step")
			for i := range rapid.Uint64Range(20, 200).Draw(t, "keys") {
				all = append(all, numberedKeys[prefix](group, first+i*step))
			}
			last := all[len(all)-1]
			all = append(all, last[:rapid.IntRange(len(prefix), len(last)).Draw(t, "foreign")]+"notes")
		}
		slices.Sort(all)
		all = slices.Compact(all)
		var pages atomic.Int64
		failing := rapid.SampledFrom([]int64{1 << 40, 1 << 40, 10, 30}).Draw(t, "failing page")
		listed, err := listerOf(all, rapid.IntRange(1, 5).Draw(t, "page"), func() error {
			if pages.Add(1) == failing {
				return errors.ErrUnsupported
			}
			return nil
		}).list(context.Background(), keyRange{prefix: prefix})
		if (err != nil) != (pages.Load() >= failing) || err == nil && !slices.Equal(keysUnder(listed, ""), all) {
			t.Fatalf("%d of %d keys in %d pages: %v", len(listed), len(all), pages.Load(), err)
		}
	})
}

// Twenty slots a second fill 1,728 pages in a day, which take six minutes one after the other.
func TestADayOfObjectsIsListedWithinAMinute(t *testing.T) {
	const pages, length = 1728, 50
	for prefix, key := range numberedKeys {
		synctest.Test(t, func(t *testing.T) {
			var all []string
			for n := range uint64(pages * length) {
				all = append(all, key(1+n/30_001, n))
			}
			slices.Sort(all)
			var requests atomic.Int64
			began := time.Now()
			listed, err := listerOf(all, length, func() error {
				requests.Add(1)
				time.Sleep(200 * time.Millisecond)
				return nil
			}).list(t.Context(), keyRange{prefix: prefix})
			t.Logf("%s: %d requests in %v", prefix, requests.Load(), time.Since(began))
			if err != nil || len(listed) != len(all) || time.Since(began) > time.Minute || requests.Load() > pages*4/3 {
				t.Errorf("%s: %d of %d keys: %v", prefix, len(listed), len(all), err)
			}
		})
	}
}
