package pebble

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/sim/world"
)

const leaseTTL = 10 * time.Second

var (
	anyKey   = rapid.SampledFrom([]string{"a", "a\x00", "a/1", "a/2", "b", "b\xff", "c", "d", "e", "f", "l", "r", "s", "\xff"})
	anyValue = rapid.SampledFrom([]string{"", "\x00", "value", strings.Repeat("long", 500), strings.Repeat("x", tinyMemory/8)})
)

// comparison does the same to a store and to the simulator's model.
type comparison struct {
	config Config
	disk   *vfs.MemFS
	held   atomic.Pointer[chan struct{}] // the syncs of the log wait until it is closed; or nil
	db     *Database
	model  *world.World

	sessions map[string]*Session // by the model's id; also those that have ended
	ends     map[string]time.Time
	kept     map[int64]time.Time // until when a revision must be readable
	told     sync.Mutex          // guards followed and watched
	followed []core.Row          // since the last step
	watched  []string
	history  []step             // since the opening
	stop     context.CancelFunc // of the follower and the watcher
}

func TestTheStoreEqualsTheModel(t *testing.T) {
	tier.Long(t)
	effort := chooser(tier.Selected("soak"))
	for range effort(1, 5) {
		rapid.Check(t, func(t *rapid.T) {
			rapid.SyncTest(t, func(t *rapid.T) {
				c := &comparison{config: configOn(nil), disk: vfs.NewCrashableMem(), model: newModelWorld()}
				c.model.Meta.KeepHistory(1 << 10)
				c.open(t)
				defer func() { c.close(t) }()
				t.Repeat(map[string]func(*rapid.T){
					"txn": c.txn, "another txn": c.txn, "a third txn": c.txn, "begin": c.begin, "renew": c.renew, "end": c.end,
					"sleep": c.sleep, "reopen": c.reopen, "read": c.read, "read at": c.readAt,
					"group": c.group, "follow": c.follow, "": c.compare,
				})
			})
		})
	}
}

func (c *comparison) open(t *rapid.T) {
	c.config.FS = hook(c.disk, func(op errorfs.Op) error {
		if held := c.held.Load(); held != nil && isSync(op) && strings.HasSuffix(op.Path, ".log") {
			<-*held
		}
		return nil
	})
	db, err := Open(c.config)
	check(t, err)
	c.db, c.config.Create = db, false
	c.sessions, c.ends, c.kept = map[string]*Session{}, map[string]time.Time{}, map[int64]time.Time{}
	c.model.Changes, c.followed, c.watched, c.history = nil, nil, nil, []step{{revision: c.model.Meta.Rev()}}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	go db.Follow(ctx, c.model.Meta.Rev(), "a/", "", func(rows []core.Row) {
		c.told.Lock()
		defer c.told.Unlock()
		c.followed = append(c.followed, rows...)
	})
	go db.newSession(1, nil).Watch(ctx, "a/", "c", func(key string) {
		c.told.Lock()
		defer c.told.Unlock()
		c.watched = append(c.watched, key)
	})
	synctest.Wait()
}

func (c *comparison) close(t *rapid.T) {
	c.stop()
	if db := c.db; db != nil {
		c.db = nil
		check(t, db.Close())
	}
}

// reopen ends all leases at one revision. Half of the time the power fails first.
func (c *comparison) reopen(t *rapid.T) {
	if rapid.Bool().Draw(t, "power cut") {
		c.disk = afterPowerCut(c.disk, 0, 0)
	}
	c.close(t)
	ended := c.model.Clone()
	ended.Changes = nil
	ended.Expire(1)
	var deletes []core.Write
	for _, change := range ended.Changes {
		deletes = append(deletes, core.Del(change.Key))
	}
	if deletes != nil {
		c.model.Apply(new(core.Txn(deletes...)), world.When{})
	}
	c.model.Expire(1)
	c.open(t)
}

// begin begins a session of this process, or one that needs renewals.
func (c *comparison) begin(t *rapid.T) {
	id := fmt.Sprint(len(c.sessions))
	c.model.Meta.Grant(id, 0)
	if rapid.Bool().Draw(t, "granted") {
		c.sessions[id], c.ends[id] = c.db.Grant(leaseTTL), time.Now().Add(leaseTTL)
	} else {
		c.sessions[id] = c.db.newSession(leaseTTL, nil)
	}
	time.Sleep(time.Nanosecond) // No two leases end at the same time.
}

func (c *comparison) anySession(t *rapid.T) (string, *Session) {
	if len(c.sessions) == 0 {
		c.begin(t)
	}
	id := fmt.Sprint(len(c.sessions) - 1 - rapid.IntRange(0, len(c.sessions)-1).Draw(t, "session"))
	return id, c.sessions[id]
}

func (c *comparison) renew(t *rapid.T) {
	id, session := c.anySession(t)
	if _, granted := c.ends[id]; !granted && c.model.Meta.Alive(id) {
		return
	}
	if renewed := session.Renew(); renewed != c.model.Meta.Alive(id) {
		t.Fatalf("Renew returns %v", renewed)
	} else if renewed {
		c.ends[id] = time.Now().Add(leaseTTL)
	}
	time.Sleep(time.Nanosecond)
}

func (c *comparison) end(t *rapid.T) {
	id, session := c.anySession(t)
	check(t, session.Close(context.Background()))
	c.model.Revoke(id)
}

func (c *comparison) sleep(t *rapid.T) {
	const almost = time.Millisecond
	time.Sleep(rapid.SampledFrom([]time.Duration{leaseTTL / 3, leaseTTL - almost, leaseTTL, testHistory - almost}).Draw(t, "sleep") + time.Microsecond)
}

// expire ends the model's leases whose time has come.
func (c *comparison) expire() {
	synctest.Wait()
	for _, id := range slices.SortedFunc(maps.Keys(c.ends), func(a, b string) int { return c.ends[a].Compare(c.ends[b]) }) {
		if !time.Now().Before(c.ends[id]) {
			c.model.Revoke(id)
		}
	}
}

func (c *comparison) txn(t *rapid.T) {
	if wrong := c.drawTxn(t)(); wrong != "" {
		t.Fatalf("%s", wrong)
	}
}

// group sends several transactions and ends of leases while the first one's sync is held, so that the others share
// one commit.
func (c *comparison) group(t *rapid.T) {
	c.anySession(t)
	held := make(chan struct{})
	c.held.Store(&held)
	var requests sync.WaitGroup
	release := sync.OnceFunc(func() {
		c.held.Store(nil)
		close(held)
		requests.Wait()
	})
	defer release() // A draw may end the case.
	wrong := make([]string, rapid.IntRange(3, 6).Draw(t, "requests"))
	endsLeaseAt := rapid.IntRange(0, len(wrong)).Draw(t, "the place of a lease's end")
	ending := c.db.newSession(leaseTTL, nil)
	c.model.Meta.Grant("ending", 0)
	for i := range wrong {
		var send func() string
		switch i {
		case 0:
			send = c.expect("ending", ending, []core.Write{core.PutLeased("f", "")})
		case endsLeaseAt:
			c.model.Revoke("ending")
			send = func() string { return errorText(ending.Close(context.Background())) }
		default:
			send = c.drawTxn(t)
		}
		requests.Go(func() { wrong[i] = send() })
		synctest.Wait()
	}
	release()
	if text := strings.Join(wrong, ""); text != "" {
		t.Fatalf("%s", text)
	}
	c.checkDurable(t)
	check(t, ending.Close(context.Background()))
	c.model.Revoke("ending")
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// step is what one revision has changed.
type step struct {
	revision int64
	rows     []core.Row
}

// follow begins a follower at any revision since the opening. It gets every later change, or returns with none.
func (c *comparison) follow(t *rapid.T) {
	if rapid.Bool().Draw(t, "old changes are forgotten") {
		time.Sleep(recentFor + 1)
		c.compare(t)
		c.txn(t)
		c.compare(t)
	}
	for i, from := range c.history {
		var want []core.Row
		for _, later := range c.history[i+1:] {
			want = append(want, later.rows...)
		}
		ctx, stop := context.WithCancel(context.Background())
		open := make(chan struct{})
		close(open)
		f := follow(ctx, c.db, from.revision, open)
		got, returned := f.rows, f.returned
		if stop(); returned {
			want = nil
		}
		if !slices.Equal(got, want) {
			t.Fatalf("after revision %d a follower gets %.40v, want %.40v", from.revision, got, want)
		}
	}
}

// checkDurable requires that a power cut would now lose nothing.
func (c *comparison) checkDurable(t *rapid.T) {
	check(t, withPebble(configOn(afterPowerCut(c.disk, 0, 0)), func(_ *Database, s state) error {
		if s.revision != c.model.Meta.Rev() {
			return fmt.Errorf("a power cut now would leave revision %d of %d", s.revision, c.model.Meta.Rev())
		}
		return nil
	}))
}

// drawTxn applies a transaction to the model. The function sends it to the store, and says what is wrong with the answer.
func (c *comparison) drawTxn(t *rapid.T) (send func() string) {
	id, session := c.anySession(t)
	var ws []core.Write
	for range rapid.IntRange(1, 5).Draw(t, "writes") {
		key, value := anyKey.Draw(t, "key"), anyValue.Draw(t, "value")
		row, _ := c.model.Meta.Lookup(key)
		w := []core.Write{
			core.Put(key, value), core.PutLeased(key, value), core.Put(key, value), core.Del(key), core.If(row.Version),
			core.DelRange(key, anyKey.Draw(t, "end")), core.IfMissing(key), core.Put(key, value),
		}[rapid.IntRange(0, 7).Draw(t, "verb")]
		if core.CheckTxn(append([]core.Write{core.Del(afterAllKeys), w}, ws...)) == nil {
			ws = append(ws, w)
		}
	}
	return c.expect(id, session, ws)
}

func (c *comparison) expect(id string, session *Session, ws []core.Write) (send func() string) {
	want := c.model.Apply(new(core.Txn(ws...)), world.When{Session: id})
	if slices.ContainsFunc(ws, isLeased) && !c.model.Meta.Alive(id) { // As etcdmeta does, whatever the compares say.
		want.Outcome = core.Refused
	}
	return func() string {
		if got, err := session.Txn(context.Background(), ws); got.Outcome != want.Outcome || got.Rev != want.Rev {
			return fmt.Sprintf("%s: got %v at %d (%v), want %v at %d", core.Txn(ws...), got.Outcome, got.Rev, err, want.Outcome, want.Rev)
		}
		return ""
	}
}

func (c *comparison) mustEqual(t *rapid.T, scan core.Op, got core.Reply, revision int64) {
	t.Helper()
	if want := c.model.Apply(&scan, world.When{}); got.Outcome != core.OK || got.Rev != revision || got.More != want.More || !slices.Equal(got.Rows, want.Rows) {
		t.Fatalf("%s: got %.40v, want %.40v at %d", scan, got, want, revision)
	}
}

func (c *comparison) read(t *rapid.T) {
	ctx, revision := context.Background(), c.model.Meta.Rev()
	from, end := anyKey.Draw(t, "from"), anyKey.Draw(t, "end")
	from, end = min(from, end), max(from, end)+"\x00"
	scan := core.Scan(from, end, rapid.IntRange(1, 6).Draw(t, "limit"))
	page, err := c.db.Rows(ctx, 0, from, end, int(scan.Num))
	check(t, err)
	c.mustEqual(t, scan, page, revision)
	c.kept[revision] = time.Now().Add(testHistory)

	pages, err := c.db.ScanMany(ctx, []core.Op{core.Scan(from, end, 99), scan})
	check(t, err)
	c.mustEqual(t, core.Scan(from, end, 99), pages[0], revision)
	c.mustEqual(t, scan, pages[1], revision)
	if count, err := c.db.Count(ctx, from, end); count != int64(len(pages[0].Rows)) || err != nil {
		t.Fatalf("the count is %d, want %d: %v", count, len(pages[0].Rows), err)
	}
	found, err := c.db.Get(ctx, []string{from})
	if want := c.model.Apply(new(core.Get(from)), world.When{}); found[0].Outcome != want.Outcome || found[0].Row(from) != want.Row(from) {
		t.Fatalf("get %q: got %.40v, want %.40v: %v", from, found[0], want, err)
	}
}

// readAt reads an old revision. One that need not be kept is either Refused or right.
func (c *comparison) readAt(t *rapid.T) {
	newest := c.model.Meta.Rev()
	revision := rapid.SampledFrom(append(slices.Sorted(maps.Keys(c.kept)), newest, max(newest-1, 1), newest+1)).Draw(t, "revision")
	page, err := c.db.Rows(context.Background(), revision, "a", "", 99)
	until, named := c.kept[revision]
	switch refused := page.Outcome == core.Refused; {
	case revision == newest, named && !time.Now().After(until), named && !refused:
		check(t, err)
		c.mustEqual(t, core.ScanAt("a", afterAllKeys, 99, revision), page, revision)
		c.kept[revision] = time.Now().Add(testHistory)
	case !refused:
		t.Fatalf("revision %d was never named, and its read ends with %v: %v", revision, page.Outcome, err)
	}
}

// compare runs after each step.
func (c *comparison) compare(t *rapid.T) {
	c.expire()
	if len(c.model.Changes) > 0 {
		c.checkDurable(t)
	}
	page, err := c.db.Scan(context.Background(), "", "", 99)
	check(t, err)
	c.mustEqual(t, core.Scan("a", afterAllKeys, 99), page, c.model.Meta.Rev())
	if _, space, _, err := c.db.Space(context.Background()); space.InUse != sizeOfRows(page.Rows) {
		t.Fatalf("the size is %d, want %d: %v", space.InUse, sizeOfRows(page.Rows), err)
	}
	var changed []core.Row
	var put []string
	for _, change := range c.model.Changes {
		row := core.Row{Version: core.Version{Key: change.Key}}
		if change.Kind == world.RowPut {
			row.Rev, row.Val = change.Rev, change.Val
		}
		if c.history[len(c.history)-1].revision != change.Rev {
			c.history = append(c.history, step{revision: change.Rev})
		}
		last := &c.history[len(c.history)-1]
		last.rows = append(last.rows, row)
		if row.Key < "a/" {
			continue
		}
		if changed = append(changed, row); row.Rev != 0 && row.Key < "c" {
			put = append(put, row.Key)
		}
	}
	c.told.Lock()
	defer c.told.Unlock()
	if !slices.Equal(c.followed, changed) || !slices.Equal(c.watched, put) {
		t.Fatalf("followed %.40v, want %.40v; watched %q, want %q", c.followed, changed, c.watched, put)
	}
	c.model.Changes, c.followed, c.watched = nil, nil, nil
}

func exists(t *testing.T, db *Database, key string) bool {
	synctest.Wait()
	found, err := db.Get(t.Context(), []string{key})
	check(t, err)
	return found[0].Outcome == core.OK
}

// The operator's command leaves its lease to run out. The server then restarts twice.
func TestAPauseOutlastsRestarts(t *testing.T) {
	const began, granted = core.Ms(1_000_000_000), core.Ms(60_000)
	key, pause := keys.Pause(keys.Queue(1)), format.Pause{Since: began, Until: began + granted}.Encode()
	for name, test := range map[string]struct{ now, left core.Ms }{
		"until its end":        {began + 20_000, 40_000},
		"just before its end":  {began + granted - 1, 1},
		"not after its end":    {began + granted, 0},
		"by a clock gone back": {began - 500_000, granted},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := configOn(vfs.NewMem())
			db, err := Open(c)
			check(t, err)
			_, err = db.Grant(time.Minute).Txn(t.Context(), []core.Write{core.PutLeased(key, pause), core.PutLeased("star", "")})
			check(t, err)
			c.Now = test.now
			for range 2 {
				check(t, db.Close())
				db, err = Open(c)
				check(t, err)
			}
			defer func() { check(t, db.Close()) }()
			time.Sleep(time.Duration(test.left)*time.Millisecond - 1)
			if exists(t, db, key) != (test.left > 0) || exists(t, db, "star") {
				t.Errorf("%s: the wrong rows exist after the restarts", name)
			}
			if time.Sleep(time.Nanosecond); exists(t, db, key) {
				t.Errorf("%s: the pause does not end", name)
			}
		})
	}
}

func TestOnlyAnAbandonedSessionOfThisProcessExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openForTest(t, vfs.NewMem())
		session, err := db.Session(core.Ms(leaseTTL.Milliseconds()), nil)
		check(t, err)
		_, err = session.Txn(t.Context(), []core.Write{core.PutLeased("k", "")})
		check(t, err)
		time.Sleep(100 * leaseTTL)
		ended, cancel := context.WithCancel(t.Context())
		if cancel(); session.Close(ended) == nil {
			t.Error("Close does not say that the lease is left")
		}
		if time.Sleep(leaseTTL - 1); !exists(t, db, "k") {
			t.Error("the row goes early")
		}
		if time.Sleep(time.Nanosecond); exists(t, db, "k") {
			t.Error("the row stays")
		}
	})
}
