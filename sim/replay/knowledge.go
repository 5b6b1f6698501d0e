package replay

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"nova/core"
	"nova/core/format"
	"nova/core/transcript"
)

// knowledge is what a journal tells of the metastore and the stores. Every reply tells what was
// read or written. Replies may arrive in another order than the one in which the operations
// landed. So for a row the highest revision counts, and an absence counts only if nothing was
// learnt about the row or object since the request was sent.
type knowledge struct {
	rows           map[string]*rowFact
	objects        map[core.Obj]*objectFact
	uploads        map[uploadID]*uploadFact
	maxRev         int64           // the highest revision of the metastore that was seen
	endedProcesses map[string]bool // whose sessions have ended, or will soon
	unsureWrites   int             // writes that may or may not have landed
	unanswered     []unanswered    // in the order of sending
	stores         map[core.Store]bool
	goneRevs       map[string]int64 // for each row that has gone, a revision up to which late replies about it do not count
}

// rowFact is what was learnt last about a row.
type rowFact struct {
	row    core.Row // Rev is 0 if the row does not stand
	lease  string   // the process under whose session the row was put, if that is known
	serial uint64   // of the turn that told
}

// objectFact is what was learnt last about an object.
type objectFact struct {
	stands  bool
	deleted bool   // by a machine of the journal
	size    int64  // -1 if it is not known
	tail    string // the last bytes, as far as they are known
	serial  uint64
}

type uploadID struct {
	obj core.Obj
	id  string
}

// uploadFact is an unfinished upload, with the parts that machines of the journal have sent.
type uploadFact struct {
	parts  map[int32]partFact
	serial uint64
}

type partFact struct {
	tag  string
	body []core.Piece
}

func newKnowledge() *knowledge {
	return &knowledge{rows: map[string]*rowFact{}, objects: map[core.Obj]*objectFact{}, uploads: map[uploadID]*uploadFact{},
		endedProcesses: map[string]bool{}, stores: map[core.Store]bool{}, goneRevs: map[string]int64{}}
}

// learn adds what the reply to an effect tells.
func (k *knowledge) learn(b *transcript.Begin, e *sentEffect, r *core.Reply, serial uint64) {
	op := &e.op
	for _, of := range b.Env.Stores.ByClass {
		for _, s := range of {
			k.stores[s] = true
		}
	}
	switch {
	case op.IsMeta():
		k.learnMetastore(b, e, r, serial)
	case op.IsStore():
		k.learnStore(e, r, serial)
	}
}

func (k *knowledge) learnMetastore(b *transcript.Begin, e *sentEffect, r *core.Reply, serial uint64) {
	op := &e.op
	switch {
	case op.Kind == core.KGet && r.Outcome == core.OK:
		k.rowRead(r.Row(op.Key), serial)
	case op.Kind == core.KGet && r.Outcome == core.Absent:
		k.rowAbsent(op.Key, e.serial, serial)
	case op.Kind == core.KScan && r.Outcome == core.OK:
		end := op.End
		if n := len(r.Rows); r.More && n > 0 {
			end = r.Rows[n-1].Key + "\x00"
		}
		here := map[string]bool{}
		for _, row := range r.Rows {
			here[row.Key] = true
			k.rowRead(row, serial)
		}
		var absent []string
		for key := range k.rows {
			if key >= op.Key && key < end && !here[key] {
				absent = append(absent, key)
			}
		}
		slices.Sort(absent)
		for _, key := range absent {
			k.rowAbsent(key, e.serial, serial)
		}
	case op.Kind == core.KTxn && r.Outcome == core.OK:
		k.learnTxn(b, op, r.Rev, serial)
	}
}

func (k *knowledge) learnTxn(b *transcript.Begin, op *core.Op, rev int64, serial uint64) {
	for i := range op.Txn {
		w := &op.Txn[i]
		row := core.Row{Version: core.Version{Key: w.Version.Key, Rev: rev}, Val: w.Val}
		switch w.Verb {
		case core.VPut:
			k.rowStands(row, "", serial)
		case core.VPutLeased:
			k.rowStands(row, b.Env.Process, serial)
		case core.VDel:
			k.rowDeleted(w.Version.Key, rev, serial)
		case core.VDelRange:
			for key := range k.rows {
				if key >= w.Version.Key && key < w.Val {
					k.rowDeleted(key, rev, serial)
				}
			}
		}
	}
	k.maxRev = max(k.maxRev, rev)
}

// rowStands notes a row that was read or written.
func (k *knowledge) rowStands(row core.Row, lease string, serial uint64) {
	k.maxRev = max(k.maxRev, row.Rev)
	f := k.rows[row.Key]
	if f != nil && (f.row.Rev > row.Rev || row.Rev <= k.goneRevs[row.Key]) {
		return
	}
	if f != nil && f.row.Rev == row.Rev { // It is no news, and must not outdate a read that finds the row gone.
		lease, serial = cmp.Or(lease, f.lease), f.serial
	}
	k.rows[row.Key] = &rowFact{row, lease, serial}
}

// rowDeleted notes that the transaction of a revision has deleted a row.
func (k *knowledge) rowDeleted(key string, rev int64, serial uint64) {
	if f := k.rows[key]; f != nil && f.row.Rev > rev {
		return
	}
	k.goneRevs[key] = max(k.goneRevs[key], rev)
	k.rows[key] = &rowFact{core.Row{Version: core.Version{Key: key}}, "", serial}
}

// rowAbsent notes that a read has not found a row. asked is the turn that sent the read.
func (k *knowledge) rowAbsent(key string, asked, serial uint64) {
	f := k.rows[key]
	if f != nil && f.serial > asked {
		return
	}
	if f != nil && f.row.Rev > 0 {
		k.rowVanished(key, serial)
		k.goneRevs[key] = max(k.goneRevs[key], f.row.Rev)
	}
	k.rows[key] = &rowFact{core.Row{Version: core.Version{Key: key}}, "", serial}
}

func (k *knowledge) learnStore(e *sentEffect, r *core.Reply, serial uint64) {
	op := &e.op
	o, id := op.Obj(), uploadID{op.Obj(), op.Upload()}
	k.stores[op.Store] = true
	if !op.Mutates() && op.Kind != core.KListUploads && k.goneSince(o, e.serial) {
		return
	}
	switch op.Kind {
	case core.KListUploads:
		if r.Outcome == core.OK {
			k.learnUploads(o, r.Items, e.serial, serial)
		}
		return
	case core.KList:
		for _, it := range r.Items {
			if listed := (core.Obj{Store: op.Store, Key: it.Key}); !k.goneSince(listed, e.serial) {
				k.objectStands(listed, it.Size, "", serial)
			}
		}
		return
	}
	switch {
	case r.Outcome == core.OK:
		k.learnStoreSuccess(op, o, id, r, serial)
	case r.Outcome == core.Exists:
		k.objectStands(o, -1, "", serial)
	case r.Outcome == core.Absent && (op.Kind == core.KUploadPart || op.Kind == core.KCopyPart || op.Kind == core.KComplete):
		delete(k.uploads, id)
	case r.Outcome == core.Absent:
		if f := k.objects[o]; f == nil || f.serial <= e.serial {
			k.objects[o] = &objectFact{serial: serial}
		}
	}
}

// learnStoreSuccess notes an operation on a store that has landed.
func (k *knowledge) learnStoreSuccess(op *core.Op, o core.Obj, id uploadID, r *core.Reply, serial uint64) {
	switch op.Kind {
	case core.KStat:
		k.objectStands(o, r.Size, "", serial)
	case core.KReadTail:
		k.objectStands(o, r.Size, r.Val, serial)
	case core.KReadRange:
		k.learnRange(o, op.Off, r.Val, serial)
	case core.KFetch:
		k.objectStands(o, -1, "", serial)
	case core.KCreate:
		k.objectStands(o, core.BodySize(op.Body), literalEnd(op.Body), serial)
	case core.KCreateUpload:
		k.uploads[uploadID{o, r.Val}] = &uploadFact{map[int32]partFact{}, serial}
	case core.KUploadPart, core.KCopyPart:
		u := k.uploads[id]
		if u == nil {
			u = &uploadFact{map[int32]partFact{}, serial}
			k.uploads[id] = u
		}
		u.parts[op.Num] = partFact{r.Val, op.Body}
	case core.KComplete:
		var body []core.Piece
		if u := k.uploads[id]; u != nil && len(u.parts) >= len(op.Parts) {
			for n := range op.Parts {
				body = append(body, u.parts[int32(n+1)].body...)
			}
		}
		delete(k.uploads, id)
		if len(body) > 0 {
			k.objectStands(o, core.BodySize(body), literalEnd(body), serial)
		} else {
			k.objectStands(o, -1, "", serial)
		}
	case core.KAbort:
		delete(k.uploads, id)
	case core.KDelete:
		k.objects[o] = &objectFact{deleted: true, serial: serial}
	}
}

// goneSince reports whether an object was deleted after a turn. A read of that turn may still show it.
func (k *knowledge) goneSince(o core.Obj, asked uint64) bool {
	f := k.objects[o]
	return f != nil && f.deleted && f.serial > asked
}

// objectStands notes that an object exists. Earlier facts about it stay true, because an object
// never changes.
func (k *knowledge) objectStands(o core.Obj, size int64, tail string, serial uint64) {
	f := k.objects[o]
	if f == nil || !f.stands {
		f = &objectFact{stands: true, size: -1}
		k.objects[o] = f
	}
	f.serial = serial
	if size >= 0 {
		f.size = size
	}
	if len(tail) > len(f.tail) {
		f.tail = tail
	}
}

// learnRange notes bytes of an object that were read. A footer tells everything that a run needs of
// the object, because the trailer follows from it.
func (k *knowledge) learnRange(o core.Obj, off int64, val string, serial uint64) {
	k.objectStands(o, -1, "", serial)
	footer, err := format.DecodeFooter(val)
	if err != nil {
		return
	}
	kind := format.SettledObject
	if isSlotKey(o.Key) {
		kind = format.SlotObject
	}
	w := format.FooterWindow{Off: off, Len: int64(len(val))}
	k.objectStands(o, off+w.Len+format.TrailerSize, val+format.EncodeTrailer(kind, w, footer), serial)
}

func isSlotKey(key string) bool { return len(key) > 6 && key[:6] == "chain/" }

// learnUploads notes a listing of the unfinished uploads of a key. asked is the turn that sent it.
func (k *knowledge) learnUploads(o core.Obj, items []core.Item, asked, serial uint64) {
	here := map[string]bool{}
	for _, it := range items {
		here[it.Upload] = true
		if id := (uploadID{o, it.Upload}); k.uploads[id] == nil {
			k.uploads[id] = &uploadFact{map[int32]partFact{}, serial}
		}
	}
	for id, u := range k.uploads {
		if id.obj == o && !here[id.id] && u.serial <= asked {
			delete(k.uploads, id)
		}
	}
}

// literalEnd returns the literal bytes at the end of a body.
func literalEnd(body []core.Piece) (s string) {
	for i := len(body) - 1; i >= 0 && body[i].Kind == core.Literal; i-- {
		s = body[i].Bytes + s
	}
	return s
}

// machineEnded notes that a machine has ended or was killed. Each write that it had in flight may have
// landed. The leased rows of its process go soon.
func (k *knowledge) machineEnded(c *rootMachine) {
	for at, e := range c.pending {
		k.noteOutcome(&c.begin, at, &e, core.Unknown)
	}
	if b := &c.begin; b.Role == transcript.Auditor || b.Role == transcript.Star || b.Role == transcript.Decommission {
		k.endedProcesses[b.Env.Process] = true // a session of another role may run more machines
	}
}

// standingRows returns the rows that stand, sorted by key.
func (k *knowledge) standingRows() (all []*rowFact) {
	for _, f := range k.rows {
		if f.row.Rev > 0 {
			all = append(all, f)
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].row.Key < all[j].row.Key })
	return all
}

// uploadIDs returns the unfinished uploads, sorted.
func (k *knowledge) uploadIDs() []uploadID {
	return slices.SortedFunc(maps.Keys(k.uploads), func(a, b uploadID) int {
		return cmp.Or(compareObjects(a.obj, b.obj), cmp.Compare(a.id, b.id))
	})
}
