package store

import (
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/prod/store/provider"
)

// slotSearch finds the first slot after a key in a directory bucket. It descends by folders, and so
// walks one chain and not all of them.
type slotSearch struct {
	*listing
	after   string
	anySlot bool // of the chain will do, which needs no walk
}

// run answers a listing of one key. More is set without a look.
func (q *slotSearch) run(folder string) (core.Reply, error) {
	if _, _, slot, err := q.parse(q.after); err == nil && slot == math.MaxUint64 && q.after[:strings.LastIndexByte(q.after, '/')+1] == folder {
		return core.Reply{}, nil // No slot follows this key.
	}
	var first core.Item
	var folders []string
	for page, err := range q.pages(provider.Query{Prefix: folder, Folders: true}) {
		if err != nil {
			return failed(core.KList, err)
		}
		for _, it := range listedItems(page.Objects, folder, q.after) {
			if _, _, _, err := q.parse(it.Key); err == nil && q.anySlot {
				return core.Reply{Items: []core.Item{it}, More: true}, nil
			}
			if first.Key == "" || it.Key < first.Key {
				first = it
			}
		}
		for _, sub := range page.Folders {
			if len(sub) > len(folder) && (sub > q.after || strings.HasPrefix(q.after, sub)) {
				folders = append(folders, sub)
			}
		}
	}
	slices.Sort(folders)
	for _, sub := range folders {
		if first.Key != "" && first.Key < sub {
			break
		}
		if reply, err := q.run(sub); reply.Outcome != core.OK || len(reply.Items) > 0 {
			return reply, err
		}
	}
	if first.Key == "" {
		return core.Reply{}, nil
	}
	return core.Reply{Items: []core.Item{first}, More: true}, nil
}

func (q *slotSearch) parse(key string) (star string, epoch, slot uint64, err error) {
	return keys.ParseSlot(strings.TrimPrefix(key, q.s.e.prefix))
}
