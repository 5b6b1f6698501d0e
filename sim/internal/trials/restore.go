package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/core/restore"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// restoring is a restore beside the processes of the lost metastore. An old process outruns a restore that
// is too quick only in a rare race. So this trial judges the waits and the fences themselves.
type restoring struct {
	*trial
	order restore.Order
	open  []openChain
	least core.Ms // from its generation until it may read the backups and the log
	ahead core.Ms // of the true time is its clock

	began, listed, backedUp core.Ms // true times: of the generation, the earlier of the last listings, the first backup
	listedLog               core.Ms
	loaded                  bool // it has written the counters
	fences                  []string
}

// openChain is the chain of a star that may be alive.
type openChain struct {
	protocol.Chain
	lease   core.Ms // for which it answers clients
	busy    bool    // it writes slots
	next    uint64  // the slots below it are acknowledged
	replica int     // that it writes next
}

// mostRestored bounds the rows of a cluster that a trial restores.
const mostRestored = 300

// restore holds that a restore waits for as long as old processes can matter, whatever its clock does;
// that it fences each open chain above what the star has acknowledged; and that neither a failed request nor
// a few damaged answers change its result.
func (t *trial) restore() {
	if !t.env.Dials.KeepsBackups() || t.world.Meta.Len() > mostRestored {
		return
	}
	r := &restoring{trial: t, order: restore.Order{AcceptLoss: true, Quick: true}, least: min(250, t.env.Dials.RequestLife/32)}
	t.env.Dials.ScanPage = max(t.env.Dials.ScanPage, 8)
	r.findOpenChains()
	t.world.Meta = world.Meta{}
	r.obstruct()
	var want string
	if r.order.CheckOnly {
		t.before = func(op *core.Op) {
			if op.Mutates() {
				t.wrong("a restore that only checks sends " + op.String())
			}
		}
		r.attempt()
		return
	} else if !slices.ContainsFunc(r.open, func(c openChain) bool { return c.busy }) {
		same := t.world.Clone()
		want, t.world = r.attempt(), same
	}
	stepAt, slow, pace := t.random.IntN(300), t.oneIn(2), 1+t.random.IntN(6)
	t.before = func(op *core.Op) {
		if stepAt--; stepAt == 0 {
			t.note("its clock steps ahead at " + op.String())
			t.now, r.ahead = t.now+t.env.Dials.RequestLife, t.env.Dials.RequestLife
		} else if slow && r.listedLog != 0 && t.oneIn(4) {
			t.now++
		}
		for i := range r.open {
			for c := &r.open[i]; c.busy && r.listedLog != 0 && !t.oneIn(pace) && (op.IsStore() || t.oneIn(4)); {
				r.writeReplica(c)
			}
			if pace == 1 {
				r.writeLastSlot(&r.open[i], op)
			}
		}
		r.follow(op)
	}
	t.failAt, t.garbleAt = t.random.IntN(200), t.random.IntN(120)
	if got := r.attempt(); want != "" && got != want {
		t.wrong(fmt.Sprintf("a restore gives %s, and without faults %s", got, want))
	}
	r.judgeWaits()
	r.judgeFences()
}

// attempt restores, and describes the result.
func (r *restoring) attempt() string {
	var m restore.Restore
	r.sim.NoteInput(r.order)
	if v := r.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &r.env, &r.order) }); v != core.Done {
		r.wrong("a restore fails: " + m.Report.Why)
	}
	var ends []uint64
	for _, row := range r.rows("writer/") {
		writer, _ := format.DecodeWriter(row.Val)
		ends = append(ends, writer.End)
	}
	return fmt.Sprintf("the losses %q and streams that end at %v", m.Report.Losses, ends)
}

// findOpenChains gives each open chain a read lease or none, and lets some of their stars go on.
func (r *restoring) findOpenChains() {
	d := &r.env.Dials
	for _, row := range r.rows("chain/") {
		star, epoch, part, _ := keys.ParseChain(row.Key)
		head, _ := format.DecodeChainHead(row.Val)
		if part != keys.PartHead || head.State != format.ChainOpen {
			continue
		}
		c := openChain{Chain: protocol.Chain{Star: star, Epoch: epoch}, lease: d.RequestLife * 5 / 8, next: head.Checkpoint}
		c.Const, _ = format.DecodeChainConst(r.row(keys.ChainConst(star, epoch)).Val)
		r.addLease(keys.ReadLease(star, 0, epoch, 1)) // Of another generation.
		for range r.random.IntN(4) {
			span := 1 + r.random.Int64N(int64(d.Admission))
			c.lease = min(c.lease, core.Ms(span))
			r.addLease(keys.ReadLease(star, 1, epoch, core.Ms(span)))
		}
		c.busy = r.oneIn(3)
		r.note(fmt.Sprintf("%s/%d answers for %d ms; it goes on: %t", star, epoch, c.lease, c.busy))
		r.open = append(r.open, c)
	}
}

func (r *restoring) addLease(key string) { r.world.PutObject(r.home().Name, key, world.Literal(""), 0) }

// obstruct gives some restores a reason to wait for the whole request lifetime, or another order.
func (r *restoring) obstruct() {
	var newest keys.Backup
	stores, lastLog := r.env.Stores.ByClass[core.Standard], ""
	for _, store := range stores {
		for b, i := r.world.Bucket(store), 0; i < b.Len(); i++ {
			key := b.Object(i).Key
			if found, err := keys.ParseManifest(key); err == nil && key > newest.Manifest() {
				newest = found
			} else if strings.HasPrefix(key, keys.LogsPrefix) {
				lastLog = max(lastLog, key)
			}
		}
	}
	kind := r.random.IntN(16)
	if (kind == 1 || kind == 5) && r.sim.Options.OneBucket { // It cannot spare a bucket.
		kind--
	}
	switch kind {
	case 0:
		r.order.Quick = false
	case 1:
		r.order.Lost, r.open = r.env.Stores.ByClass[core.Express][2:], nil
	case 2:
		r.note("two later backups have parts")
		for i := range int64(backup.Retained) {
			later := keys.Backup{Generation: newest.Generation, Rev: newest.Rev + 1 + i, Began: r.now}
			r.world.PutObject(pick(r.trial, stores), later.Part(0), world.Literal("unfinished"), 0)
		}
	case 3:
		r.note("the newest backup is damaged")
		for _, store := range stores {
			r.world.Bucket(store).Damage(newest.Part(0), world.Literal("damaged"))
		}
	case 4:
		r.note("the newest log object has no term")
		_, stamp, _ := keys.ParseLog(lastLog)
		key := keys.Log(newest.Generation, max(stamp, newest.Rev)+1, 0)
		r.world.PutObject(pick(r.trial, stores), key, world.Literal(format.Seal(key, format.EncodeRows(nil))), 0)
	case 5:
		r.order.Retired, r.open = r.env.Stores.ByClass[core.Express][2:], nil
		fallthrough
	default:
		r.order.CheckOnly = r.oneIn(12)
		r.note("the order is " + sim.Describe(r.order))
		return
	}
	r.note("the order is " + sim.Describe(r.order))
	r.least = r.env.Dials.RequestLife
}

// mostBusy bounds the slots of a chain whose star goes on.
const mostBusy = 60

// writeReplica writes the next replica of a chain's star, unless that is written already. A fence stops the star.
func (r *restoring) writeReplica(c *openChain) {
	at := c.Slot(c.replica, c.next)
	switch o := r.world.Bucket(at.Store).Lookup(at.Key); {
	case c.next >= mostBusy || o != nil && checks.IsFence(o):
		c.busy = false
		return
	case o == nil:
		chunk := format.Chunk{Stream: 1<<30 + c.Epoch, First: c.next, Count: 1, Len: 1, CRC: format.CRC([]byte("x"))}
		tail, _ := format.EncodeTail(format.SlotObject, 1, []format.Chunk{chunk})
		r.world.PutObject(at.Store, at.Key, world.Literal("x"+tail), 0)
	}
	if c.replica++; c.replica == len(c.Const.Stores) {
		c.replica, c.next = 0, c.next+1
	}
}

// writeLastSlot has a star acknowledge exactly one more slot, just after the restore has found that slot
// absent. The restore then looks for a batch marker that lists it.
func (r *restoring) writeLastSlot(c *openChain, op *core.Op) {
	if due, _ := keys.ParseDue(op.Key); op.Kind != core.KScan || due.Star != c.Star || due.Epoch != c.Epoch {
		return
	}
	hasSlot := func(s core.Store) bool { return r.world.Bucket(s).Lookup(keys.Slot(c.Star, c.Epoch, c.next)) != nil }
	for c.busy {
		existed := slices.ContainsFunc(c.Const.Stores, hasSlot)
		for range c.Const.Stores {
			r.writeReplica(c)
		}
		c.busy = c.busy && existed
	}
}

// follow notes the true times of the restore's steps. An operator pauses a queue meanwhile.
func (r *restoring) follow(op *core.Op) {
	now := r.now - r.ahead
	is := func(kind core.Kind, prefix string) bool { return op.Kind == kind && strings.HasPrefix(op.Key, prefix) }
	switch {
	case r.loaded:
		if is(core.KCreate, keys.ManifestsPrefix) && r.backedUp == 0 {
			r.backedUp = now
		}
	case is(core.KCreate, keys.GenerationsPrefix):
		r.began = now
		r.put(keys.Pause(keys.GC), "")
	case is(core.KCreate, keys.SlotsPrefix):
		r.fences = append(r.fences, op.Key)
	case is(core.KList, keys.ManifestsPrefix):
		r.listed = now
	case is(core.KList, keys.LogsPrefix):
		r.listedLog = now
	default:
		r.loaded = slices.ContainsFunc(op.Txn, func(w core.Write) bool {
			_, err := keys.ParseRestored(w.Version.Key)
			return err == nil
		})
	}
}

func (r *restoring) judgeWaits() {
	if waited := min(r.listed, r.listedLog) - r.began; waited < r.least {
		r.wrong(fmt.Sprintf("a restore reads the buckets %d ms after its generation, and must wait for %d ms", waited, r.least))
	}
	lease := min(2000, r.env.Dials.RequestLife/8)
	for _, c := range r.open {
		if r.row(keys.ChainHead(c.Star, c.Epoch)).Rev != 0 { // A chain that was never logged has no clients.
			lease = max(lease, c.lease)
		}
	}
	if waited := r.backedUp - r.began; waited < lease {
		r.wrong(fmt.Sprintf("a restore takes a backup %d ms after its generation, and an old star answers for %d ms", waited, lease))
	}
	if r.row(keys.Pause(keys.GC)).Rev == 0 {
		r.wrong("a restore deletes " + keys.Pause(keys.GC))
	}
}

func (r *restoring) judgeFences() {
	for _, c := range r.open {
		head, err := format.DecodeChainHead(r.row(keys.ChainHead(c.Star, c.Epoch)).Val)
		if err != nil {
			continue
		}
		cut, purged := keys.Slot(c.Star, c.Epoch, head.Cut), keys.Slot(c.Star, c.Epoch, head.Cut+2*uint64(c.Const.Pipeline))
		isFenced := func(s core.Store) bool {
			o := r.world.Bucket(s).Lookup(cut)
			return o != nil && checks.IsFence(o)
		}
		staysForGood := func(key string) bool {
			return key >= purged && strings.HasPrefix(key, keys.ChainPrefix(c.Star, c.Epoch))
		}
		if head.Cut < c.next || !slices.ContainsFunc(c.Const.Stores, isFenced) || slices.ContainsFunc(r.fences, staysForGood) {
			r.wrong(fmt.Sprintf("a restore cuts at %s with the fences %v, and the star has acknowledged %d slots", cut, r.fences, c.next))
		}
	}
}

// lastBackup holds that a server which stops takes a backup and ends, and that no backup is dated by a
// clock that has been set back since.
func (t *trial) lastBackup() {
	if !t.env.Dials.KeepsBackups() || t.world.Meta.Len() > mostRestored {
		return
	}
	t.env.Dials.ScanPage = max(t.env.Dials.ScanPage, 8)
	now, wasAhead := t.now, t.oneIn(3)
	if wasAhead {
		t.note("the clock is ahead, and set back before the backup is confirmed")
		t.now += 2 * t.env.Dials.ReadGrace
	}
	setBackAt := pick(t, []core.Kind{core.KGet, core.KTxn, core.KScan})
	var taken keys.Backup
	t.before = func(op *core.Op) {
		if wasAhead && op.Kind == setBackAt {
			t.now, wasAhead = now, false
		}
		if b, err := keys.ParseManifest(op.Key); err == nil && op.Kind == core.KCreate {
			taken = b
		}
	}
	mustTake := !wasAhead
	var k backup.Keeper
	t.finish(func(turn core.Turn) bool { return k.Once(turn, &t.env) })
	if taken.Began > t.now+t.env.Dials.Skew || mustTake && taken.Began < now {
		t.wrong(fmt.Sprintf("a server stops at %d with the backup %s: %s", t.now, sim.Describe(taken), k.Why))
	}
}
