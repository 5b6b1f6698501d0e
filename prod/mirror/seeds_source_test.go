package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

var (
	seedCluster = format.Cluster{ID: strings.Repeat("a", 32), Name: "test", Made: "today", By: "a seed"}
	folder      = seedCluster.ID + "/"
)

// modelPipeline is how many slots the server writes at once.
const modelPipeline = 2

// modelServer writes and deletes the objects of a cluster with one stream and one chain. Its keys begin with folder.
type modelServer struct {
	objects map[string]string // of the source
	live    map[string]bool   // what the source should have
	written map[string]string // all that it has ever had
	end     moment
	entries []format.Entry
	backups []modelBackup
}

// moment counts the slots and the log objects so far.
type moment struct{ slots, logs int }

type modelBackup struct {
	moment
	objects []string // its manifest, its part, and what its refs name
}

func slotKey(n int) string { return keys.Slot("s", 1, uint64(n)) }
func logKey(n int) string  { return keys.Log(1, int64(n+1)*1000, 0) }

// needs returns the objects from which a restore of a backup reaches a moment.
func (b *modelBackup) needs(until moment) []string {
	all := slices.Clone(b.objects)
	for n := b.slots; n < until.slots; n++ {
		all = append(all, folder+slotKey(n))
	}
	for n := b.logs; n < until.logs; n++ {
		all = append(all, folder+logKey(n))
	}
	return all
}

func (m *modelServer) put(key, text string) string {
	key = folder + key
	m.objects[key], m.written[key], m.live[key] = text, text, true
	return key
}

// putRecords writes two chunks, of which the second crosses the end of a small part.
func (m *modelServer) putRecords(key string, kind format.ObjectKind) {
	body := fmt.Sprintf("%150s", key)
	tail, _ := format.EncodeTail(kind, 150, []format.Chunk{
		{Stream: 1, Count: 1, Len: 50, CRC: format.CRC([]byte(body[:50]))},
		{Stream: 1, First: 1, Count: 1, Off: 50, Len: 100, CRC: format.CRC([]byte(body[50:]))},
	})
	m.put(key, body+tail)
}

func (m *modelServer) writeSlot() {
	m.putRecords(slotKey(m.end.slots), format.SlotObject)
	m.end.slots++
}

// sealChange returns an object of the log that puts one row.
func sealChange(object, key, val string) string {
	rows := []core.Row{{Version: core.Version{Key: keys.ChangePrefix + key, Rev: 1}, Val: "+" + val}}
	return format.Seal(object, format.EncodeRows(rows))
}

func (m *modelServer) writeLog() {
	m.put(logKey(m.end.logs), sealChange(logKey(m.end.logs), keys.ChainConst("idle", 2), ""))
	m.end.logs++
}

// beginChain adds a chain to the source's log. The model does not track it, so the caller must undo it.
func (m *modelServer) beginChain(epoch uint64, pipeline uint32) {
	key, constants := logKey(m.end.logs), format.ChainConst{Stores: []core.Store{"source"}, Pipeline: pipeline}
	m.objects[folder+key] = sealChange(key, keys.ChainConst("s", epoch), constants.Encode())
}

// crash leaves a last slot and a fence in the source. The caller must undo this too.
func (m *modelServer) crash(epoch, last uint64) {
	m.objects[folder+keys.Slot("s", epoch, last)] = m.written[folder+slotKey(0)]
	m.objects[folder+keys.Slot("s", epoch, last+1)] = format.EncodeFence("s", epoch, last+1)
}

// backUp writes a settled object and a backup, and deletes what no retained backup needs.
func (m *modelServer) backUp() {
	first := uint64(2 * len(m.backups))
	entry := format.Entry{Epoch: 1, First: first, LiveFrom: first, Count: 2, Generation: 1, CreatedRev: 1}
	m.putRecords(plan.ObjectOf("b", 1, &entry).Key(), format.SettledObject)
	m.entries = append(m.entries[max(len(m.entries)-1, 0):], entry)

	row := func(key, val string) core.Row { return core.Row{Version: core.Version{Key: key, Rev: 1}, Val: val} }
	ref := format.Ref{Kind: format.CatalogRow, First: m.entries[0].First, End: entry.End(), Entries: m.entries}
	var trimmed uint64
	if n := len(m.backups) - backup.Retained; n >= 0 {
		trimmed = uint64(m.backups[n].slots)
	}
	part := format.EncodeRows([]core.Row{
		row(keys.ChainConst("s", 1), format.ChainConst{Stores: []core.Store{"source"}, Pipeline: modelPipeline}.Encode()),
		row(keys.ChainHead("s", 1), format.ChainHead{State: format.ChainOpen, Checkpoint: uint64(m.end.slots)}.Encode()),
		row(keys.ChainTrim("s", 1), format.ChainTrim{Trimmed: trimmed, Rewritten: trimmed}.Encode()),
		row(keys.Ref(1, ref.End-1), ref.Encode()),
		row(keys.Stream(1), format.Stream{Bucket: "b", Name: "s"}.Encode()),
	})
	membership := format.Membership{
		Cluster: seedCluster, Stores: []core.Store{"source"},
		Agreement: format.AgreementOf(new(core.SpecDials())), Upgrade: format.Upgrade{To: format.Newest()},
	}
	name := keys.Backup{Generation: 1, Rev: int64(1000*m.end.logs + len(m.backups) + 1), Began: now()}
	b := modelBackup{m.end, []string{
		m.put(name.Manifest(), format.Seal(name.Manifest(), format.Manifest{Parts: 1, Cluster: membership.Encode()}.Encode())),
		m.put(name.Part(0), format.Seal(name.Part(0), part)),
	}}
	for _, e := range m.entries {
		b.objects = append(b.objects, folder+plan.ObjectOf("b", 1, &e).Key())
	}
	m.backups = append(m.backups, b)

	clear(m.live)
	for _, retained := range m.backups[max(len(m.backups)-backup.Retained, 0):] {
		for _, key := range retained.needs(m.end) {
			m.live[key] = true
		}
	}
	maps.DeleteFunc(m.objects, func(key, _ string) bool { return m.written[key] != "" && !m.live[key] })
}

// putBack undoes all damage of the source.
func (m *modelServer) putBack() {
	for key := range m.live {
		m.objects[key] = m.written[key]
	}
}

// lacking returns an object that a restore needs, and that a store does not have intact; or "".
func (m *modelServer) lacking(store map[string]string, b *modelBackup, until moment, excused func(string) bool) string {
	for _, key := range b.needs(until) {
		if store[key] != m.written[key] && !excused(key) {
			return key
		}
	}
	return ""
}
