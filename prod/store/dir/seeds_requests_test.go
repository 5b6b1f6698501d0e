package dir

import (
	"context"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/steptest"
	"nova/internal/vfs"
)

// These are the seeds of TestAPowerCutTakesBackNoAnswer, with new numbers on every push.
func TestSeedsOfPowerCuts(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(c.T, "seed"), rapid.Uint64().Draw(c.T, "sequence")))
		r := &run{disk: memfs.New(700 << 20), random: random, places: map[string]bool{}, trace: c.Trace}
		r.live()
		if r.broken != "" {
			c.Fatal(r.broken)
		}
	}))
}

// One request follows another, good or bad, while system calls fail, the disk fills, the clock jumps and the server
// restarts. Each gets the answer of a map, or Unknown after a fault. The reserve and the ballast follow the disk.
//
// Spec G3, G10, C5.
func TestSeedsOfRequests(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &requestSeed{Case: c, disk: memfs.New(steptest.Pick[int64](c, "disk", 700<<20, 700<<20, 2<<30)), files: map[string]string{}}
		s.disk.Changed = func(path, bytes string, exists bool) {
			if key, isObject := strings.CutPrefix(path, "/data/local/"); isObject && exists {
				s.files[key] = bytes
			} else {
				delete(s.files, key)
			}
		}
		s.operator = s.disk.Start(func(memfs.Call, string) error { return nil })
		s.config = Config{
			Dir: "/data", MetastoreFile: "/etcd", StagingBytes: steptest.Pick[int64](c, "staging", 0, 1<<20), FS: s.operator, Now: s.now, Log: c.Logger(),
			OnFailure:   func(err error) { c.Errorf("only a failed sync may end the server: %v", err) },
			CheckFolder: s.checkFolder,
		}
		steptest.Options(coverage, c, &s.config, "Dir", "MetastoreFile")
		s.start()
		defer func() { s.owner.Close() }()
		// The steps judge what follows from the files.
		watch := steptest.NewWatch(c, s.owner.Store, "clock", "folders", "awaiting", "space.disk", "space.minFree", "space.slots", "space.written")
		c.Step("write", 8, s.write)
		c.Step("read", 6, s.read)
		c.Step("list", 4, s.list)
		c.Step("delete", 3, s.delete)
		c.Step("sample", 3, s.sample)
		c.Step("jump", 1, s.jump)
		c.Step("a NAS adds its folder", 1, func() {
			_ = s.operator.Mkdir(steptest.Pick(c, "to", s.owner.tmp, "/data/.ballast") + "/@eaDir") // It may exist, or its parent not.
		})
		c.Step("restart", 1, func() {
			s.owner.Close()
			s.start()
		})
		c.Step("lose the folder", 1, s.loseFolder)
		c.Run(func() {})
		watch.CheckAsNew(s.owner.Store)
	}))
}

var (
	goodKeys = []string{"id/data/a/1", "id/" + keys.Slot("s", 1, 0), "id/" + keys.Slot("s", 1, 1), "id/data/a/2", "id/data/a-b",
		"other/" + keys.Slot("s", 1, 0), "id/nova/cluster"}
	seedKeys = append(slices.Clone(goodKeys), "../outside", ".", "id/data/a//1", goodKeys[0])
)

type requestSeed struct {
	*steptest.Case
	config    Config
	disk      *memfs.Disk
	files     map[string]string
	operator  vfs.FS
	owner     *Owner
	calls     atomic.Int64 // until one fails
	clockLead atomic.Int64
	isLost    atomic.Bool     // The path leads to another folder than the one that was opened.
	released  map[string]bool // slots that no longer await a rewrite
	tight     bool            // the last sample has left no room for rewrites
	hasFailed bool            // a call of the start
}

// unfit is a file system with a flaw.
type unfit struct {
	vfs.FS
	flaw string
}

func (u unfit) Stat(path string) (fs.FileInfo, error) {
	info, err := u.FS.Stat(path)
	if err == nil && path == "/data/local" && u.flaw == "another user" {
		statOf(info).Uid++
	} else if err == nil && path == "/data/local" && u.flaw == "another volume" {
		statOf(info).Dev++
	}
	return info, err
}

func (u unfit) Rename(from, to string) error {
	if u.flaw == "a mount" {
		return syscall.EXDEV
	}
	return u.FS.Rename(from, to)
}

func (u unfit) Link(from, to string) error {
	if u.flaw == "no links" {
		return syscall.EPERM
	}
	return u.FS.Link(from, to)
}

func (s *requestSeed) now() core.Ms { return core.Ms(time.Now().UnixMilli() + s.clockLead.Load()) }

// own starts a server. Failed syncs are left to the seeds of power cuts.
func (s *requestSeed) own(flaw string) (*Owner, error) {
	defer synctest.Wait()
	in := s.disk.Start(func(kind memfs.Call, path string) error {
		s.Trace(string(kind) + " " + path)
		isCounted := !strings.HasPrefix(path, "/data/.ballast/") || strings.HasSuffix(path, "/0") || strings.HasSuffix(path, "/bytes")
		if isCounted && !strings.HasPrefix(string(kind), "sync") && s.calls.Add(-1) == 0 {
			return syscall.EIO
		}
		return nil
	})
	config := s.config
	config.FS = unfit{in, flaw}
	return Own(s.Context(), config)
}

// withFault may fail one of the first calls, and reports whether it has.
func (s *requestSeed) withFault(calls int, do func()) bool {
	n := steptest.Pick(s.Case, "faulty", 0, 0, 1) * (1 + s.Below("call", calls))
	s.calls.Store(int64(n))
	do()
	return s.calls.Swap(0) <= 0 && n > 0
}

func (s *requestSeed) start() {
	refused := func(flaw string) {
		if o, err := s.own(flaw); err == nil {
			o.Close()
			s.Errorf("a server starts in spite of %s", flaw)
		}
	}
	before := maps.Clone(s.files)
	if s.owner != nil {
		refused(steptest.Pick(s.Case, "flaw", "another user", "another volume", "a mount", "no links"))
	}
	var o *Owner
	var err error
	s.hasFailed = s.withFault(64, func() { o, err = s.own("") })
	if err != nil && s.hasFailed {
		o, err = s.own("")
	}
	if err != nil {
		s.Fatal(err)
	}
	s.owner, s.released = o, map[string]bool{}
	refused("a running server")
	if f, err := s.operator.OpenFile("/data/local/.hidden", os.O_CREATE); err != nil || f.Close() != nil || !maps.Equal(before, s.files) {
		s.Errorf("a start has changed the objects, or a file cannot be made: %v", err)
	}
	s.checkDisk()
}

func (s *requestSeed) checkFolder() error {
	if s.isLost.Load() {
		return syscall.ESTALE
	}
	return nil
}

// loseFolder requires that a server whose path leads to another folder changes nothing there. Then it restarts.
func (s *requestSeed) loseFolder() {
	key, before := steptest.Pick(s.Case, "key", goodKeys...), maps.Clone(s.files)
	s.isLost.Store(true)
	_, created := s.owner.Do(s.Context(), core.Create(core.Obj{Key: key}, nil, s.now()), bodyOf("x"))
	replaced := s.owner.Replace(key, bodyOf("x"))
	_, deleted := s.owner.Delete(s.Context(), []string{key})
	s.owner.Close()
	claimsDeletion := deleted == nil && before[key] != "" // Package store confirms the absence of a file before that counts.
	if created == nil || replaced == nil || claimsDeletion || !maps.Equal(before, s.files) {
		s.Fatalf("changes of a lost folder end with %v, %v and %v; the files are %q, want %q", created, replaced, deleted, s.files, before)
	}
	s.isLost.Store(false)
	s.start()
}

// store is that of the server, or of a command by another user.
func (s *requestSeed) store() (_ *Store, mayWrite bool) {
	if steptest.Pick(s.Case, "by the server", true, true, true, false, true) {
		return s.owner.Store, true
	}
	store, err := OpenIn(unfit{s.operator, "another user"}, "/data")
	if err != nil {
		s.Fatal(err)
	}
	return store, false
}

// expect requires a reply and the files that follow. After a fault, Unknown may leave them as they were.
func (s *requestSeed) expect(want core.Reply, files map[string]string, do func() (core.Reply, error)) {
	var got core.Reply
	var err error
	before := maps.Clone(s.files)
	temporaries, _ := pathsIn(s.operator, s.owner.tmp) // The operator's calls do not fail.
	hasFault := s.withFault(12, func() { got, err = do() })
	if left, _ := pathsIn(s.operator, s.owner.tmp); len(left) > len(temporaries) && !hasFault {
		s.Fatalf("a request must remove its temporary files: it leaves %q", left)
	}
	excused := hasFault && got.Outcome == core.Unknown
	if !excused && !reflect.DeepEqual(got, want) || (err == nil) != (got.Outcome == core.OK) {
		s.Fatalf("the reply is %+v, %v; want %+v", got, err, want)
	}
	if !maps.Equal(s.files, files) && (!excused || !maps.Equal(s.files, before)) {
		s.Fatalf("the files are %q, want %q", s.files, files)
	}
}

func (s *requestSeed) write() {
	store, mayWrite := s.store()
	key, text := steptest.Pick(s.Case, "key", seedKeys...), strings.Repeat("abc", steptest.Pick(s.Case, "size", 1, 2, 200))
	flaw := steptest.Pick(s.Case, "flaw", "", "", "late", "length", "checksum", "cancelled")
	replaces := steptest.Pick(s.Case, "replaces", false, false, true) && flaw == "" && !strings.Contains(key, keys.SlotsPrefix)
	body, op, files := bodyOf(text), core.Create(core.Obj{Key: key}, nil, s.now()), maps.Clone(s.files)
	body.CRC, body.HasCRC = crc32.Checksum([]byte(text), castagnoli), flaw != "length"
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	var want core.Reply
	switch {
	case !mayWrite || !slices.Contains(goodKeys, key) || s.tight && !replaces && strings.Contains(key, "/data/"):
		want.Outcome = core.Refused
	case flaw == "length":
		body.N, want.Outcome = body.N+steptest.Pick[int64](s.Case, "by", 1, -1), core.Damaged
	case flaw == "checksum":
		body.CRC, want.Outcome = body.CRC+1, core.Damaged
	case flaw == "late":
		op.Until, want.Outcome = op.Until-1, core.Refused
	case flaw == "cancelled":
		cancel()
		want.Outcome = core.Unknown
	case files[key] != "" && !replaces:
		want.Outcome = core.Exists
	default:
		files[key], s.released[key] = text, false
	}
	s.expect(want, files, func() (core.Reply, error) {
		if replaces {
			return store.answer(core.Reply{}, store.Replace(key, body))
		}
		return store.Do(ctx, op, body)
	})
}

func (s *requestSeed) read() {
	store, _ := s.store()
	o := core.Obj{Key: steptest.Pick(s.Case, "key", slices.Concat(seedKeys, []string{"id/data/", "id/data"})...)}
	text, size := s.files[o.Key], int64(len(s.files[o.Key]))
	off, n := steptest.Pick(s.Case, "offset", 0, 1, size, size+1, -1), steptest.Pick[int64](s.Case, "length", 2, 1000)
	op := steptest.Pick(s.Case, "op", core.ReadRange(o, off, n), core.ReadRange(o, off, -1), core.ReadTail(o, n), core.Stat(o))
	opens, want := op.Len < 0 || op.Kind == core.KReadRange && steptest.Pick(s.Case, "opens", false, true), core.Reply{Size: size}
	switch _, missing := s.operator.Stat("/data/local/id/data"); {
	case o.Key == "id/data" && missing == nil: // A folder may have taken an object's place.
		want = core.Reply{Outcome: core.Unknown}
	case slices.Contains(seedKeys, o.Key) && !slices.Contains(goodKeys, o.Key):
		want = core.Reply{Outcome: core.Refused}
	case text == "":
		want = core.Reply{Outcome: core.Absent}
	case op.Kind == core.KStat:
	case op.Kind == core.KReadTail:
		want.Val = text[max(size-n, 0):]
	case op.Len < 0 && 0 <= off && off <= size:
		want.Val = text[off:]
	case 0 <= off && off < size:
		want.Val = text[off:min(off+n, size)]
	default:
		want = core.Reply{Outcome: core.OutOfRange}
	}
	s.expect(want, maps.Clone(s.files), func() (core.Reply, error) {
		if !opens {
			return store.Do(s.Context(), op, nil)
		}
		r, reply, err := store.Open(s.Context(), o.Key, op.Off, op.Len)
		if err != nil {
			return reply, err
		}
		defer func() { _ = r.Close() }()
		val, err := io.ReadAll(r)
		return store.answer(core.Reply{Size: reply.Size, Val: string(val)}, err)
	})
	if at, err := store.Written(o.Key); slices.Contains(seedKeys, o.Key) && (err == nil && at > 0) != (text != "") {
		s.Fatalf("%s was written at %d: %v", o.Key, at, err)
	}
}

func (s *requestSeed) list() {
	prefix := steptest.Pick(s.Case, "prefix", "", "id/data/", "id/data/a", "id/ch", "../")
	after, limit := steptest.Pick(s.Case, "after", append([]string{""}, goodKeys...)...), steptest.Pick(s.Case, "limit", 100, 1, 2, 0)
	var want core.Reply
	for _, key := range slices.Sorted(maps.Keys(s.files)) {
		if strings.HasPrefix(key, prefix) && key > after {
			want.Items = append(want.Items, core.Item{Key: key, Size: int64(len(s.files[key]))})
		}
	}
	want.Items, want.More = want.Items[:min(limit, len(want.Items))], len(want.Items) > limit
	if limit == 0 || prefix == "../" {
		want = core.Reply{Outcome: core.Refused}
	}
	op := core.List(Name, prefix, after, limit)
	s.expect(want, maps.Clone(s.files), func() (core.Reply, error) { return s.owner.Do(s.Context(), op, nil) })
}

func (s *requestSeed) delete() {
	store, mayWrite := s.store()
	asked, before := rapid.SliceOfNDistinct(rapid.SampledFrom(seedKeys), 1, 3, rapid.ID).Draw(s.T, "keys"), maps.Clone(s.files)
	mayFail := !mayWrite || slices.ContainsFunc(asked, func(key string) bool { return !slices.Contains(goodKeys, key) })
	var replies []core.Reply
	var err error
	mayFail = s.withFault(6, func() { replies, err = store.Delete(s.Context(), asked) }) || mayFail
	for i, key := range asked {
		isDone := replies[i].Outcome == core.OK
		if isDone && !mayWrite || !isDone && (!mayFail || err == nil) {
			s.Fatalf("the deletion of %s gets %s: %v", key, replies[i].Outcome, err)
		} else if isDone {
			delete(before, key)
		}
	}
	if !maps.Equal(before, s.files) {
		s.Fatalf("the files are %q, want %q", s.files, before)
	}
}

func (s *requestSeed) sample() {
	s.disk.Empty()
	if leave := steptest.Pick[int64](s.Case, "free MiB", 0, 10, 300); leave > 0 {
		s.disk.Fill(leave << 20)
	}
	first := s.Below("first slot that awaits a rewrite", 3)
	s.owner.ReleaseRewritten("id", func(string, uint64) uint64 { return uint64(first) })
	for _, key := range goodKeys[1 : 1+first] {
		s.released[key] = true
	}
	s.checkDisk()
}

func (s *requestSeed) checkDisk() {
	time.Sleep(2 * sampleEvery)
	synctest.Wait()
	var slots, awaiting int64
	for key, text := range s.files {
		if strings.Contains(key, keys.SlotsPrefix) {
			slots += int64(len(text))
			if !s.released[key] {
				awaiting += int64(len(text))
			}
		}
	}
	usage, _ := s.operator.Measure("/data") // The operator's calls do not fail.
	_, noBallast := s.operator.Stat("/data/.ballast/bytes")
	s.tight = usage.FreeBytes < minFreeBytes
	d := s.owner.Disk()
	if d.SlotBytes != slots || d.ReserveBytes != reserveBytes+s.config.StagingBytes+awaiting || (d.Admit() == nil) != (usage.FreeBytes >= d.ReserveBytes) {
		s.Errorf("with %d bytes of slots, of which %d await a rewrite, the disk is %#v: %v", slots, awaiting, d, d.Admit())
	}
	if s.tight && noBallast == nil || usage.FreeBytes > 1<<30 && noBallast != nil && !s.hasFailed {
		s.Errorf("with %d free bytes, the ballast: %v", usage.FreeBytes, noBallast)
	}
}

// jump sets the clock, and then the operator either corrects it or vouches for it.
func (s *requestSeed) jump() {
	by := steptest.Pick[int64](s.Case, "by", -60_000, 60_000)
	s.clockLead.Add(by)
	time.Sleep(2 * time.Second)
	synctest.Wait()
	if d := s.owner.Disk(); d.ClockProblem == "" || d.ClockBehind != (by < 0) || int64(s.owner.Skew()) != -by {
		s.Fatalf("after a jump of %d ms, the disk is %#v", by, d)
	}
	if steptest.Pick(s.Case, "corrected", true, false) {
		s.clockLead.Add(-by)
	} else if err := s.operator.Unlink("/data/.clock"); err != nil {
		s.Fatal(err)
	}
	time.Sleep(2 * time.Second)
	s.checkDisk()
}
