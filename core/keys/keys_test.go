package keys

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nova/core"

	"pgregory.net/rapid"
)

// names are names that people give, the worst included.
var names = []string{"a", "stream-1", "", ".", "..", "a/b", "a~b", "a@b", "a+b", "+", "%2F", "=", "==41", "a\x00b", "\x1b[0m", "\xff\xfe",
	"🦀", "a.b", ".hidden", "~final", "const", strings.Repeat("x", 255), strings.Repeat("x", 256), strings.Repeat("x", 1000),
	strings.Repeat(".", 1000), strings.Repeat("/", 1000), strings.Repeat("=", 84) + "..", strings.Repeat("é~", 300)}

func drawName(t *rapid.T) string {
	return rapid.OneOf(rapid.SampledFrom(names), rapid.String(), rapid.StringN(0, 400, 1000),
		rapid.Map(rapid.SliceOfN(rapid.Byte(), 0, 300), func(b []byte) string { return string(b) })).Draw(t, "name")
}

func drawNumber(t *rapid.T) uint64 {
	return rapid.OneOf(rapid.Uint64(), rapid.Uint64Max(3)).Draw(t, "number")
}

func drawMs(t *rapid.T) core.Ms {
	return core.Ms(rapid.OneOf(rapid.Int64Min(0), rapid.Int64Range(0, 100)).Draw(t, "at"))
}

// Spec R4: An output's key is computed from its basin, stream, epoch, first record and revision, so a
// retry that begins at the same record and replaces the same objects gets the same one
// Spec RC1: `due/reap/{shard}/{graceEndMs}~{objectKey}` carries class, footer window and the
// confirmed flag
// Spec SR3, TD2.
func TestGoldenKeys(t *testing.T) {
	d := Settled{Bucket: "b", Stream: 9, Epoch: 3, First: 7, Revision: 2}
	o := d.WithIncarnation(Incarnation{1, 77}).Key()
	for _, c := range []struct{ got, want string }{
		{Star("s1"), "star/s1"},
		{Auditor("a"), "auditor/a"},
		{Pause(Reap), "auditor/*/pause/reap"},
		{Diary("a", 10), "diary/a/0a"},
		{Decommission("s1"), "gone/s1"},
		{ChainConst("s1", 3), "chain/s1/0000000000000003/const"},
		{ChainHead("s1", 3), "chain/s1/0000000000000003/head"},
		{ChainTrim("s1", 3), "chain/s1/0000000000000003/trim"},
		{Mint("s1", core.Express), "mint/s1/express"},
		{Name("b", "a/b c"), "name/b/a/b c"},
		{Name("", ".."), "name/=/.."},
		{Basin("a/b"), "basin/a=2fb"},
		{Stream(9), "stream/0000000000000009"},
		{Ref(9, 11), "ref/0000000000000009/000000000000000b"},
		{Trim(9), "trim/0000000000000009"},
		{Producer(9), "producer/0000000000000009"},
		{Writer(9), "writer/0000000000000009"},
		{StreamLease(9), "lease/stream/0000000000000009"},
		{ChainLease("s1", 3), "lease/chain/s1/0000000000000003"},
		{SettleClaim("s1", 3), "lease/settle/s1/0000000000000003"},
		{StreamCounter(9), "counter/stream/09"},
		{StreamCounter(9 + 3*StreamCounters), "counter/stream/09"},
		{CounterEpoch, "counter/epoch"},
		{GenerationKey, "generation"},
		{ClusterKey, "cluster"},
		{Slot("s1", 3, 4), "chain/s1/0000000000000003/0000000000000004"},
		{ChainPrefix("s1", 3), "chain/s1/0000000000000003/"},
		{StarPrefix("s1"), "chain/s1/"},
		{StreamPrefix("b", 9), "data/b/0000000000000009/"},
		{d.Key(), "data/b/0000000000000009/0000000000000003/0000000000000007~00000002"},
		{Settled{Bucket: "b", Stream: 9, Epoch: 3, First: 7}.Key(), "data/b/0000000000000009/0000000000000003/0000000000000007"},
		{o, "data/b/0000000000000009/0000000000000003/0000000000000007~00000002@00000001-000000000000004d"},
		{DueSettle(3, 1000, "s1", 3), "due/settle/0003/0000000000000001000~s1~0000000000000003"},
		{DueTrimCheck(3, 1000, "s1", 3), "due/trimcheck/0003/0000000000000001000~s1~0000000000000003"},
		{DueReap(3, 1000, o), "due/reap/0003/0000000000000001000~" + o},
		{DueTeardown(3, 1000, 9, false), "due/teardown/0003/0000000000000001000~0000000000000009"},
		{DueTeardown(3, 1000, 9, true), "due/teardown/0003/0000000000000001000~0000000000000009~final"},
		{DueRetention(3, 1000, 9), "due/retention/0003/0000000000000001000~0000000000000009"},
		{DueGC(3, 1000, o), "due/gc/0003/9223372036854774807~" + o},
		{DueDenorm(3, "s1", 3, 4), "due/denorm/0003/s1~0000000000000003~0000000000000004"},
		{SchedDenorm(3, 1000, "s1", 3, 4), "sched/denorm/0003/0000000000000001000~s1~0000000000000003~0000000000000004"},
		{DueOrphan(3, o), "due/orphan/0003/" + o},
		{SchedOrphan(3, -1000, o), "sched/orphan/0003/0000000000000000000~" + o},
		{Park(Reap, DueReap(3, 1000, o)), "park/reap/due/reap/0003/0000000000000001000~" + o},
	} {
		if c.got != c.want {
			t.Errorf("key %s, golden %s: the keyspace never changes", c.got, c.want)
		}
	}
}

// Spec SR3: A chain's batch markers share a shard, and sort in the order of their slots
func TestGoldenShards(t *testing.T) {
	o := Settled{Bucket: "b", Stream: 9, Epoch: 3, First: 7}
	got := []int{ShardOfChain("s1", 3, 16), ShardOfChain("s1", 4, 16), ShardOfChain("", 0, 4096), ShardOfStream(9, 16), ShardOfStream(10, 4096),
		ShardOfObject(o.Key(), 16), ShardOfObject(o.WithIncarnation(Incarnation{1, 2}).Key(), 16), ShardOfObject("x", 4096), ShardOfChain("s1", 3, 1)}
	if want := []int{14, 9, 3191, 15, 881, 11, 11, 400, 0}; !slices.Equal(got, want) {
		t.Errorf("shards %v, golden %v: a marker's shard never changes", got, want)
	}
	var seen [16]int
	for i := range uint64(1600) {
		seen[ShardOfStream(i, 16)]++
		seen[ShardOfChain("star", i, 16)]++
	}
	for s, n := range seen {
		if n < 140 || n > 260 {
			t.Errorf("shard %d has %d of 3200", s, n)
		}
	}
}

// made draws one key of any kind, and the function that parses it and makes it again.
func made(t *rapid.T) (key string, again func(string) (string, error)) {
	star, epoch, n := drawName(t), drawNumber(t), drawNumber(t)
	switch rapid.IntRange(0, 17).Draw(t, "kind") {
	case 0:
		return Star(star), func(k string) (string, error) { s, err := ParseStar(k); return Star(s), err }
	case 1:
		return Auditor(star), func(k string) (string, error) { s, err := ParseAuditor(k); return Auditor(s), err }
	case 2:
		k := rapid.SampledFrom([]string{ChainConst(star, epoch), ChainHead(star, epoch), ChainTrim(star, epoch)}).Draw(t, "part")
		return k, func(k string) (string, error) {
			s, e, p, err := ParseChain(k)
			return ChainPrefix(s, e) + p, err
		}
	case 3:
		return Mint(star, core.Express), func(k string) (string, error) { s, c, err := ParseMint(k); return Mint(s, c), err }
	case 4:
		return Name(star, drawName(t)), func(k string) (string, error) { b, s, err := ParseName(k); return Name(b, s), err }
	case 5:
		return Stream(n), func(k string) (string, error) { n, err := ParseStream(k); return Stream(n), err }
	case 6:
		return Ref(epoch, n), func(k string) (string, error) { a, b, err := ParseRef(k); return Ref(a, b), err }
	case 7:
		return Trim(n), func(k string) (string, error) { n, err := ParseTrim(k); return Trim(n), err }
	case 8:
		return Producer(n), func(k string) (string, error) { n, err := ParseProducer(k); return Producer(n), err }
	case 9:
		return Writer(n), func(k string) (string, error) { n, err := ParseWriter(k); return Writer(n), err }
	case 10:
		return StreamLease(n), func(k string) (string, error) { n, err := ParseStreamLease(k); return StreamLease(n), err }
	case 11:
		return ChainLease(star, n), func(k string) (string, error) { s, n, err := ParseChainLease(k); return ChainLease(s, n), err }
	case 12:
		return SettleClaim(star, n), func(k string) (string, error) { s, n, err := ParseSettleClaim(k); return SettleClaim(s, n), err }
	case 13:
		return Slot(star, epoch, n), func(k string) (string, error) { s, e, n, err := ParseSlot(k); return Slot(s, e, n), err }
	case 14:
		return drawSettled(t).Key(), func(k string) (string, error) { s, err := ParseSettled(k); return s.Key(), err }
	case 16:
		return Basin(star), func(k string) (string, error) { s, err := ParseBasin(k); return Basin(s), err }
	case 15:
		return Decommission(star), func(k string) (string, error) { s, err := ParseDecommission(k); return Decommission(s), err }
	}
	again = func(k string) (string, error) { d, err := ParseDue(k); return d.Key(), err }
	key = drawDue(t).Key()
	if rapid.Bool().Draw(t, "parked") {
		return Park(GC, key), func(k string) (string, error) { q, m, err := ParsePark(k); return Park(q, m), err }
	}
	return key, again
}

func drawSettled(t *rapid.T) Settled {
	s := Settled{Bucket: drawName(t), Stream: drawNumber(t), Epoch: drawNumber(t), First: drawNumber(t), Revision: rapid.Uint32().Draw(t, "revision")}
	if rapid.Bool().Draw(t, "incarnation") {
		s = s.WithIncarnation(Incarnation{rapid.Uint32().Draw(t, "generation"), rapid.Int64().Draw(t, "created")})
	}
	return s
}

func drawDue(t *rapid.T) Due {
	d := Due{Queue: Queue(rapid.IntRange(0, Queues-1).Draw(t, "queue")), Shard: rapid.IntRange(0, MaxShards-1).Draw(t, "shard")}
	d.Sched = d.Queue.Scheduled() && rapid.Bool().Draw(t, "sched")
	if d.hasTime() {
		d.At = drawMs(t)
	}
	switch d.Queue {
	case Denorm:
		d.Slot = drawNumber(t)
		fallthrough
	case Settle, TrimCheck:
		d.Star, d.Epoch = drawName(t), drawNumber(t)
	case Teardown:
		d.Final = rapid.Bool().Draw(t, "final")
		fallthrough
	case Retention:
		d.Stream = drawNumber(t)
	case GC:
		d.Dead = rapid.Int64Min(0).Draw(t, "dead")
		fallthrough
	default:
		d.Object = drawSettled(t).Key()
	}
	return d
}

// Spec C43.
func TestEveryKeyParses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key, again := made(t)
		if back, err := again(key); err != nil || back != key {
			t.Fatalf("%q parses to %q, %v", key, back, err)
		}
		// What is nearly a key is refused, or is another key of the kind.
		b := []byte(key)
		switch i := rapid.IntRange(0, len(b)-1).Draw(t, "byte"); rapid.IntRange(0, 2).Draw(t, "damage") {
		case 0:
			b = b[:i]
		case 1:
			b[i] = rapid.Byte().Draw(t, "other")
		case 2:
			b = slices.Insert(b, i, rapid.Byte().Draw(t, "more"))
		}
		if back, err := again(string(b)); err == nil && back != string(b) {
			t.Fatalf("%q was accepted as %q", b, back)
		} else if err != nil && !errors.Is(err, ErrKey) {
			t.Fatalf("%q: %v", b, err)
		}
	})
}

func TestDueRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := drawDue(t)
		if back, err := ParseDue(d.Key()); err != nil || back != d {
			t.Fatalf("%+v is %q, which is %+v, %v", d, d.Key(), back, err)
		}
	})
}

// TestNoDirectories: no key of any kind is a directory of another. Some stores insist on
// that for objects.
//
// Spec C43.
func TestNoDirectories(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var ks []string
		star := drawName(t)
		ks = append(ks, Slot(star, drawNumber(t), drawNumber(t)), Slot(drawName(t), 1, drawNumber(t)))
		s := drawSettled(t)
		u := s
		u.Revision = rapid.Uint32Max(2).Draw(t, "revision")
		ks = append(ks, s.Key(), u.Key(), s.Derived().Key(), u.Derived().Key(), drawSettled(t).Key())
		for _, a := range ks {
			for _, b := range ks {
				if strings.HasPrefix(a, b+"/") {
					t.Fatalf("%q is a directory of %q", b, a)
				}
			}
		}
	})
}

// FuzzParse feeds every parser: it must not panic, and what it accepts must be
// the key that its maker makes.
//
// Spec I15.
func FuzzParse(f *testing.F) {
	for _, k := range []string{Star("a/b"), ChainHead("s", 3), Mint("s", 1), Name("b", "n"), Ref(1, 2), Slot("s", 1, 2),
		Settled{Bucket: "b", Revision: 1}.WithIncarnation(Incarnation{1, 2}).Key(), DueReap(1, 2, "o"), DueGC(1, 2, "o"), SchedDenorm(1, 2, "s", 3, 4),
		DueTeardown(1, 2, 3, true), Park(GC, "x"), Name(strings.Repeat("~", 300), "="), Decommission("s"), Auditor("a/0"), Pause(GC), Diary("a/0", 7),
		Stream(1), Trim(1 << 63), Producer(0), Writer(7), StreamLease(9), ChainLease("s/t", 2), SettleClaim("s", 1<<40),
		ChainConst("s", 1), ChainTrim("s", 1), EmptyHint(3), Notice(250), Token("t"), Restored(2), GenerationObject(2), Log(1, 2, 3),
		Backup{1, 2, 3, 4}.Manifest(), Backup{1, 2, 3, 4}.Part(5), ReadLease("s", 1, 2, 3),
		Repaired(1, 2), Source{1, 2, "o"}.Key(), Source{1, 2, "o"}.Unchecked(), Source{1, 2, "o"}.Checked("s")} {
		f.Add(k)
		f.Add(k[:len(k)-1])
		f.Add(k + "0")
	}
	f.Fuzz(func(t *testing.T, k string) {
		try := func(back string, err error) {
			if err == nil && back != k {
				t.Fatalf("%q was accepted as %q", k, back)
			} else if err != nil && !errors.Is(err, ErrKey) {
				t.Fatal(err)
			}
		}
		if s, err := ParseBasin(k); true {
			try(Basin(s), err)
		}
		if s, err := ParseStar(k); true {
			try(Star(s), err)
		}
		if s, err := ParseDecommission(k); true {
			try(Decommission(s), err)
		}
		if s, err := ParseAuditor(k); true {
			try(Auditor(s), err)
		}
		if id, first, err := ParseDamagedRecords(k); true {
			try(DamagedRecords(id, first), err)
		}
		if id, first, err := ParseRepaired(k); true {
			try(Repaired(id, first), err)
		}
		if id, first, err := ParseHolding(k); k != Repaired(id, first) {
			try(DamagedRecords(id, first), err)
		}
		if s, err := ParseSource(k); true {
			try(s.Key(), err)
		}
		if s, err := ParseUnchecked(k); true {
			try(s.Unchecked(), err)
		}
		if s, err := ParseChecked(k); true {
			try(s.Checked(s.Object), err)
		}
		if o, err := ParseDamagedCopies(k); true {
			try(DamagedCopies(o), err)
		}
		if p, err := ParseScrub(k); true {
			try(Scrub(p), err)
		}
		if o, err := ParseLate(k); true {
			try(Late(o), err)
		}
		if id, err := ParseToken(k); true {
			try(Token(id), err)
		}
		if g, err := ParseRestored(k); true {
			try(Restored(g), err)
		}
		if g, err := ParseGenerationObject(k); true {
			try(GenerationObject(g), err)
		}
		if star, ok := StarOfReadLease(k); ok && !strings.HasPrefix(k, ReadLeasesOf(star)) {
			t.Fatalf("%q was accepted as a lease of %q", k, star)
		}
		if span, err := ParseReadLease(ReadLeasesOfChain("s", 1, 2), k); true {
			try(ReadLease("s", 1, 2, span), err)
		}
		if q, until, err := ParsePauseObject(k); true {
			try(PauseObject(q, until), err)
		}
		if asked, err := ParseQuestion(k); true {
			try(Question(asked), err)
		}
		if g, stamp, err := ParseLog(k); true {
			rows, _ := strconv.ParseUint(k[strings.LastIndex(k, "-")+1:], 16, 32) // ParseLog does not return them.
			try(Log(g, stamp, int(rows)), err)
		}
		if g, term, err := ParseTermObject(k); true {
			try(TermObject(g, term), err)
		}
		if g, stamp, term, err := ParseLogInTerm(k); term != 0 {
			rows, _ := strconv.ParseUint(k[len(k)-4:], 16, 16)
			try(Log(g, stamp, int(term)<<16|int(rows)), err)
		}
		if b, err := ParseManifest(k); true {
			try(b.Manifest(), err)
		}
		if h, err := ParseHold(k); true {
			try(h.Key(), err)
		}
		if b, n, err := ParsePart(k); true {
			try(b.Part(n), err)
		}
		if q, err := ParsePause(k); true {
			try(Pause(q), err)
		}
		if s, n, err := ParseDiary(k); true {
			try(Diary(s, n), err)
		}
		for _, of := range []struct {
			make  func(uint64) string
			parse func(string) (uint64, error)
		}{{Stream, ParseStream}, {Trim, ParseTrim}, {Producer, ParseProducer}, {Writer, ParseWriter}, {StreamLease, ParseStreamLease},
			{EmptyHint, ParseEmptyHint}, {Notice, ParseNotice}} {
			id, err := of.parse(k)
			try(of.make(id), err)
		}
		if s, e, err := ParseChainLease(k); true {
			try(ChainLease(s, e), err)
		}
		if s, e, err := ParseSettleClaim(k); true {
			try(SettleClaim(s, e), err)
		}
		if s, e, p, err := ParseChain(k); true {
			try(ChainPrefix(s, e)+p, err)
		}
		if s, c, err := ParseMint(k); true {
			try(Mint(s, c), err)
		}
		if b, n, err := ParseName(k); true {
			try(Name(b, n), err)
		}
		if a, b, err := ParseRef(k); true {
			try(Ref(a, b), err)
		}
		if s, e, n, err := ParseSlot(k); true {
			try(Slot(s, e, n), err)
		}
		if s, err := ParseSettled(k); true {
			try(s.Key(), err)
		}
		if d, err := ParseDue(k); true {
			try(d.Key(), err)
		}
		if q, m, err := ParsePark(k); true {
			try(Park(q, m), err)
		}
	})
}
