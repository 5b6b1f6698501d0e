package postgres

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

func TestRows(t *testing.T) {
	tier.Tools(t)
	t.Parallel()
	s := pgtest.Start(t)
	for schema, test := range map[string]func(*testing.T, *pgtest.Server, Config){
		"batches": testBatches, "history": testHistory, "leases": testLeases,
		"ordered": testOrder, "plans": testPlans, "watches": testWatch, "blocked": testVacuumBlocker,
		"pins": testEachReaderHasAPin, "locked": testLockedTable, "outage": testLeasesAfterAnOutage, "silent": testSilentRenewal,
	} {
		t.Run(schema, func(t *testing.T) { test(t, s, Config{URL: s.URL(), Schema: schema}) })
	}
}

// together commits transactions in one call, and returns the revision or the outcome of each.
func (c client) together(all ...[]core.Write) string {
	var batch []*txn
	for _, ws := range all {
		batch = append(batch, &txn{ctx: c.t.Context(), session: c.Session.(*session), writes: ws, done: make(chan struct{})})
	}
	c.db.commit(batch)
	var results []string
	for _, t := range batch {
		if t.reply.Outcome == core.OK {
			results = append(results, fmt.Sprint(t.reply.Rev))
		} else {
			results = append(results, t.reply.Outcome.String())
		}
	}
	return strings.Join(results, " ")
}

func testBatches(t *testing.T, s *pgtest.Server, config Config) {
	c := open(t, config)
	equal(t, "one call", c.together(
		[]core.Write{core.IfMissing("a"), core.Put("a", "1"), core.Put("b", "1")},
		[]core.Write{core.Put("c", "lost"), core.IfMissing("a")},
		[]core.Write{core.Del("absent")},
		[]core.Write{core.DelRange("b", "c"), core.Put("a", "22"), core.If(core.Version{Key: "a", Rev: 2})},
	), fmt.Sprintf("2 %s 2 3", core.Conflict))
	equal(t, "rows within the call", c.rows(2), "a=1 b=1")
	equal(t, "rows", c.rows(0), "a=22")
	_, space, _, err := c.db.Space(t.Context())
	must(t, err)
	equal(t, "space", space, core.Space{InUse: 3 + rowOverhead, Quota: DefaultQuota})

	var key string // It does not compress.
	for len(key) <= maxKey {
		key += string(bigint(randomID()))
	}
	c.txn(core.Refused, core.Put(key[:maxKey+1], ""))
	c.txn(core.OK, core.Put(key[:maxKey], ""))
	c.txn(core.OK, core.Del(key[:maxKey]))

	s.SQL(`CREATE FUNCTION batches.fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END';
		CREATE TRIGGER fail BEFORE INSERT ON batches.kv EXECUTE FUNCTION batches.fail()`)
	equal(t, "on a full disk", c.together([]core.Write{core.Del("a")}, []core.Write{core.Put("b", "")}), "6 "+core.NoSpace.String())
	equal(t, "rows", c.rows(0), "")
}

func testHistory(t *testing.T, s *pgtest.Server, config Config) {
	config.History = 30 * time.Minute
	writer, reader := open(t, config), open(t, config)
	compact := func(c client) {
		_, err := c.db.compact()
		must(t, err)
	}
	pass := func(minutes int) {
		compact(writer)
		s.SQL(fmt.Sprintf(`SELECT 1 FROM history.horizon FOR UPDATE;
			UPDATE history.pin SET since = since - '%[1]d min'::interval, expires = expires - '%[1]d min'::interval`, minutes))
		compact(writer)
	}
	unread := writer.txn(core.OK, core.Put("a", "0"))
	writer.txn(core.OK, core.Put("a", "1"))
	compact(writer)
	backup := writer.txn(core.OK, core.Put("a", "2"))
	last := writer.txn(core.OK, core.Del("a"))
	for range 3 {
		equal(t, "a page of a slow backup", reader.rows(backup), "a=2")
		compact(reader)
		s.Await(fmt.Sprint("SELECT expires > now() + '15 min' FROM history.pin WHERE rev = ", backup), "t")
		pass(18)
	}
	equal(t, "a revision that nobody reads", reader.rows(unread), core.Refused.String())
	equal(t, "a page after 54 minutes", reader.rows(backup), "a=2")
	compact(reader)
	pass(18)
	equal(t, "a page after more than an hour", reader.rows(backup), core.Refused.String())
	equal(t, "rows of history", s.SQL("SELECT count(*) FROM history.past"), "0")
	oldest, newest, err := reader.db.History(t.Context(), 0)
	must(t, err)
	equal(t, "readable revisions", [2]int64{oldest, newest}, [2]int64{last, last})
}

func testLeases(t *testing.T, s *pgtest.Server, config Config) {
	c := open(t, config)
	c.txn(core.OK, core.PutLeased("a", "1"), core.PutLeased("b", "1"))
	rev := c.txn(core.OK, core.Put("b", "plain"))
	s.SQL("UPDATE leases.lease SET expires = now()")
	await(t, "the lease expires", func() bool { return c.rows(0) == "b=plain" })
	equal(t, "rows before the expiry", c.rows(rev), "a=1 b=plain")
	equal(t, "the next revision", c.txn(core.OK, core.PutLeased("a", "2")), rev+2)
	must(t, c.Close(t.Context()))
	c.txn(core.Refused, core.PutLeased("a", "3"))
	equal(t, "rows", c.rows(0), "b=plain")
	equal(t, "bytes", s.SQL("SELECT bytes FROM leases.head"), fmt.Sprint(6+rowOverhead))

	short := c.session(1) // Its row is given a long life, so that a slow machine cannot lose it.
	s.SQL(fmt.Sprintf("INSERT INTO leases.lease VALUES (%d, '2 days', now() + '1 hour')", short.Session.(*session).lease))
	short.txn(core.OK, core.PutLeased("a", "4"))
	s.Await("SELECT expires > now() + '1 day' FROM leases.lease", "t")
}

func testWatch(t *testing.T, _ *pgtest.Server, config Config) {
	c := open(t, config)
	keys := make(chan string, 100)
	go c.session(hour).Watch(t.Context(), "due/", "due0", func(key string) { keys <- key })
	await(t, "a put is reported", func() bool {
		c.txn(core.Conflict, core.If(core.Version{Key: "x", Rev: 1}), core.Put("due/lost", ""))
		c.txn(core.OK, core.Put("a", ""), core.Put("due0", ""), core.Del("due/gone"), core.Put("due/new", ""))
		return len(keys) > 0
	})
	equal(t, "the key", <-keys, "due/new")
}

func testVacuumBlocker(t *testing.T, s *pgtest.Server, config Config) {
	s.SQL("CREATE USER guest PASSWORD '" + pgtest.Password + "'")
	guest := pool{config: &Config{URL: asGuest(s) + "&application_name=report"}, life: t.Context()}
	report, err := guest.connect(t.Context())
	must(t, err)
	_, err = report.script("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
	must(t, err)
	c := open(t, config)
	blocker := func() string {
		c.txn(core.OK, core.Put("a", ""))
		who, err := c.db.vacuumBlocker(5)
		must(t, err)
		return who
	}
	await(t, "the report is named", func() bool { return strings.HasSuffix(blocker(), "user guest (report)") })

	guest.config = &Config{URL: asGuest(s) + "&application_name=forgotten"}
	writer, err := guest.connect(t.Context())
	must(t, err)
	_, err = writer.script("BEGIN; SELECT txid_current()")
	must(t, err)
	for range 10 {
		blocker()
	}
	_, err = report.script("COMMIT; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1") // It inherits the writer's age.
	must(t, err)
	await(t, "the writer is named", func() bool { return strings.HasSuffix(blocker(), "user guest (forgotten)") })
	writer.close()
	report.close()
	await(t, "nobody is named", func() bool { return blocker() == "" })
}

// testOrder holds that a scan at a revision has exactly the commits up to it, and that it would not
// if revisions came from a sequence.
func testOrder(t *testing.T, s *pgtest.Server, config Config) {
	var writers []client
	for range 16 {
		writers = append(writers, open(t, config))
	}
	s.SQL(`CREATE FUNCTION ordered.dawdle() RETURNS trigger LANGUAGE plpgsql AS
			'BEGIN IF NEW.rev % 16 = 0 THEN PERFORM pg_sleep(0.02); END IF; RETURN NEW; END';
		CREATE TRIGGER dawdle BEFORE INSERT ON ordered.kv FOR EACH ROW EXECUTE FUNCTION ordered.dawdle()`)
	equal(t, "wrong scans", wrongScans(t, writers), 0)

	s.SQL(`SET ROLE nova; CREATE SEQUENCE ordered.revisions START 1000;
		CREATE OR REPLACE FUNCTION ordered.write(_token bigint, _seen bigint, _txns bigint[], _keys bytea[], _nums bigint[], _vals bytea[])
		RETURNS SETOF bigint LANGUAGE sql AS $$
			INSERT INTO ordered.kv VALUES (nextval('ordered.revisions'), NULL, _keys[1], _vals[1]);
			UPDATE ordered.head SET rev = greatest(rev, lastval());
			VALUES (lastval()), (lastval())
		$$`)
	await(t, "a sequence gives a wrong scan", func() bool { return wrongScans(t, writers) > 0 })
}

// wrongScans has each writer put rows, and scan at the revision of each put.
func wrongScans(t *testing.T, writers []client) (wrong int) {
	prefix := fmt.Sprint(randomID(), "/")
	var mu sync.Mutex
	var scans []core.Reply
	var all sync.WaitGroup
	for w, c := range writers {
		all.Go(func() {
			for i := range 12 {
				put, err := c.Txn(t.Context(), []core.Write{core.Put(fmt.Sprint(prefix, w, "/", i), "")})
				if err != nil { // A slow disk can exhaust the wait for the lock.
					continue
				}
				page, err := c.db.Rows(t.Context(), put.Rev, prefix, prefix+"~", 1000)
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				scans = append(scans, page)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	final, err := writers[0].Scan(t.Context(), prefix, prefix+"~", 1000)
	must(t, err)
	equal(t, "most puts have committed", len(scans) > 100 && len(final.Rows) >= len(scans), true)
	taken := map[int64]bool{}
	for _, scan := range scans {
		want := slices.DeleteFunc(slices.Clone(final.Rows), func(r core.Row) bool { return r.Rev > scan.Rev })
		if taken[scan.Rev] || !slices.Equal(scan.Rows, want) {
			wrong++
		}
		taken[scan.Rev] = true
	}
	return wrong
}

// testPlans counts the blocks that calls read in large tables, by plans that were made for empty ones.
func testPlans(t *testing.T, s *pgtest.Server, config Config) {
	c := open(t, config)
	conn, err := c.db.pool.take(t.Context(), ordinary)
	must(t, err)
	blocks := func(call string) int {
		call = strings.Replace(call, "(", fmt.Sprintf("(%d, 0, ", c.db.run.Load().token), 1)
		rows, err := conn.script(`BEGIN; SELECT 0, plans.blocks(); SELECT count(*) FROM plans.` + call + `; SELECT 0, plans.blocks(); COMMIT`)
		must(t, err)
		before, _ := strconv.Atoi(rows[0][1])
		after, _ := strconv.Atoi(rows[2][1])
		return after - before
	}
	s.SQL(`CREATE FUNCTION plans.blocks() RETURNS numeric LANGUAGE sql AS $$
		SELECT sum(pg_stat_get_xact_blocks_fetched(oid)) FROM pg_class
		WHERE relnamespace = 'plans'::regnamespace AND relname ~ '^(kv|past)' $$`)
	calls := []string{
		`write('{1,2,3,4,0,7,3600000}', '{absent,k120000,k120001,k120002}', '{0,7,0,0}', '{"",v,"",k120004}')`,
		`end_leases(7)`,
		`get('{k110000,k130000}')`,
		`scan('{k11,k13}', '{z,z}', '{10,10}')`,
		`scan_at(2, 'k11', 'z', 10)`,
		`count_rows('k1100', 'k1101')`,
		`compact(3600000, '{}', 0, 10)`,
	}
	s.SQL("VACUUM ANALYZE plans.kv, plans.past")
	for _, call := range calls {
		blocks(call)
	}
	s.SQL(`INSERT INTO plans.kv SELECT 2, NULL, rpad('k' || i, 80)::bytea, '' FROM generate_series(100000, 140000) i;
		INSERT INTO plans.past SELECT 1, 2, key, val FROM plans.kv`)
	for _, after := range []string{"SELECT 'the load'", "VACUUM plans.kv, plans.past", "ANALYZE plans.kv, plans.past"} {
		s.SQL(after)
		for _, call := range calls {
			if n := blocks(call); n < 1 || n > 150 { // Each table and its primary key have over 500.
				t.Errorf("%s reads %d blocks after %s", call, n, after)
			}
		}
	}

	n, err := c.db.Count(t.Context(), "k13", "")
	must(t, err)
	equal(t, "the count", n, 10_001)
}
