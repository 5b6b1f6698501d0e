package releases

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/cmd/internal/format0/stored"
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/format0"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/datadir"
	"nova/prod/s2"
	simrecord "nova/sim/record"
	"nova/sim/replay"
)

// ofFormat3 are the fixtures of nova serve that have their metastore in --data.
var ofFormat3 = []string{release3, release6 + withoutBucket, release7 + withoutBucket, release11 + withoutBucket, release12, release12 + withoutBucket}

// The subtests share one build of nova.
func TestToday(t *testing.T) {
	tier.Processes(t)
	nova := novabin.Current(t)
	for _, name := range append([]string{release0, mixed, release1, release2}, ofFormat3...) {
		t.Run("opens "+name, func(t *testing.T) { t.Parallel(); testFixture(t, nova, name) })
	}
	for _, name := range append([]string{release2, backupCopy}, ofFormat3...) {
		t.Run("restores "+name, func(t *testing.T) { t.Parallel(); testRestore(t, nova, name) })
	}
	for _, name := range []string{release12, release12 + withoutBucket} {
		t.Run("restores an upgraded "+name, func(t *testing.T) { t.Parallel(); testRestoreAfterUpgrade(t, nova, name) })
	}
	t.Run("takes over "+release12, func(t *testing.T) { t.Parallel(); testTakeover(t, nova, release12) })
	t.Run("continues "+backupCopy, func(t *testing.T) { t.Parallel(); testCopyContinues(t, nova) })
	t.Run("recovers from "+withHold, func(t *testing.T) { t.Parallel(); testHold(t, nova) })
}

func testFixture(t *testing.T, nova novabin.Binary, name string, flags ...string) {
	dir, m := unpack(t, name)
	if name != release0 && name != mixed {
		flags = append(flags, "--tokens", filepath.Join(dir, tokensFile))
		if r, err := replay.Replay(filepath.Join(dir, "journal"), replay.Options{}); err != nil || r.Turns == 0 {
			t.Errorf("the journal does not open: %v", err) // It may diverge: machines change.
		}
		if v, err := replay.Judge([]string{filepath.Join(dir, "journal")}, 0); err != nil || v.Writes == 0 || v.Violation != nil {
			t.Errorf("the journal's writes: %+v, %v", v, err)
		}
	} else {
		refused(t, nova.Command(t, "verify", "--data", dir), "streams in format 0")
	}
	d := serverOf(t, name, dir)(nova, flags...)
	d.token = m.Token
	d.awaitRetention(m)
	d.checkStreams(m)
	d.checkTokens(m)
	if m.Incident != "" {
		d.checkIncident(m.Incident)
	}
	if m.Handled > 0 {
		d.checkWorkerContinues(m, dir)
	}
	for _, s := range m.Streams {
		batch := client.Batch{Records: []client.Record{client.Text("today")}, Match: client.At(s.end()), Token: new("stranger")}
		if _, err := d.open(s).Append(t.Context(), batch); !errors.As(err, new(*client.Fenced)) {
			t.Errorf("%s takes a wrong fencing token: %v", s.Name, err)
		}
		d.appendToday(s)
	}
	if left := d.drain("denorm", "trimcheck", "reap", "gc", "orphan", "teardown"); left.Parked > 0 || left.Streams != int64(len(m.Streams)) {
		t.Errorf("after the drain: %+v\n%s", left, output(t, d.operate("parked", "ls")))
	}
	d.awaitRetention(m)
	d.checkStreams(m)
	if old := oldObjects(t, dir); len(old) > 0 {
		t.Errorf("objects of format 0 remain: %q", old)
	}
}

// testRestore rebuilds the metastore from the backups, change log and slots that a release wrote.
func testRestore(t *testing.T, nova novabin.Binary, name string) {
	dir, m := unpack(t, name)
	restoreFixture(t, nova, name, dir, m)
}

// testRestoreAfterUpgrade restores a cluster whose streams have records of both formats.
func testRestoreAfterUpgrade(t *testing.T, nova novabin.Binary, name string) {
	dir, m := unpack(t, name)
	d := serverOf(t, name, dir)(nova, "--tokens", filepath.Join(dir, tokensFile))
	d.token = m.Token
	for _, s := range m.Streams {
		d.appendToday(s)
	}
	d.child.Kill()
	restoreFixture(t, nova, name, dir, m)
}

// appendToday appends a record to a stream of a fixture, and to its manifest.
func (d *dev) appendToday(s *stream) {
	batch := client.Batch{Records: []client.Record{client.Text("today")}, Match: client.At(s.end()), Token: &s.Fence}
	ack, err := d.open(s).Append(d.t.Context(), batch)
	must(d.t, err)
	s.Records = append(s.Records, record{ack.Start.Timestamp, []byte("today")})
	if s.MaxAgeMs == 1000 {
		s.First = s.end() // a second from now
	}
}

// testTakeover starts on an empty directory, as a new pod of deploy/kubernetes/serve-takeover.yaml does.
func testTakeover(t *testing.T, nova novabin.Binary, name string) {
	dir, m := unpack(t, name)
	must(t, os.RemoveAll(dataOf(name, dir)))
	d := serverOf(t, name, dir)(nova, "--take-over", "--tokens", filepath.Join(dir, tokensFile))
	d.token = m.Token
	d.awaitRetention(m)
	d.checkStreams(m)
	d.checkTokens(m)
	d.drain()
}

// testCopyContinues brings a release's backup copy up to date, and restores it.
func testCopyContinues(t *testing.T, nova novabin.Binary) {
	const original = release6 + withoutBucket
	dir, m := unpack(t, original)
	copied, _ := unpack(t, backupCopy)
	d := serverOf(t, original, dir)(nova)
	output(t, d.operate("backup", "copy", "--to", dataOf(backupCopy, copied)))
	d.child.Kill()
	restoreFixture(t, nova, backupCopy, copied, m)
}

func restoreFixture(t *testing.T, nova novabin.Binary, name, dir string, m *manifest) {
	must(t, os.RemoveAll(filepath.Join(dataOf(name, dir), "etcd")))
	must(t, os.RemoveAll(filepath.Join(dir, dumpFile)))
	flags := []string{"--restore", "--tokens", filepath.Join(dir, tokensFile)}
	if strings.HasSuffix(name, "-copy"+withoutBucket) {
		flags = append(flags, "--issued-tokens=keep")
	}
	d := serverOf(t, name, dir)(nova, flags...)
	d.token = m.Token
	d.awaitRetention(m)
	d.checkStreams(m)
	d.checkTokens(m)
	d.drain()
}

// The record is of a seed that passes. It need not fit today's machines, but it must run to its end.
func TestAReleasedRecordIsJudged(t *testing.T) {
	tier.Long(t)
	for _, release := range []string{release3, release11, release12} {
		t.Run(release, func(t *testing.T) { judgeRecord(t, release) })
	}
}

func judgeRecord(t *testing.T, release string) {
	packed, err := testdata.ReadFile("testdata/" + release + ".record.gz")
	must(t, err)
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	must(t, err)
	text, err := io.ReadAll(unpacked)
	must(t, err)
	rec, err := simrecord.Decode(text)
	must(t, err)
	x := simrecord.Replay(rec, replay.Scene, nil)
	if x.Report.Breach != nil || x.Report.Count.Effects < 500 {
		t.Errorf("after %d effects: %s", x.Report.Count.Effects, x.Says())
	}
}

// checkIncident requires that the incident file of withBug is listed, saved and simulated.
func (d *dev) checkIncident(name string) {
	file := filepath.Join(d.t.TempDir(), "saved.incident")
	output(d.t, d.operate("incident", "get", name, "--output", file))
	said := output(d.t, d.operate("incident", "ls")) + output(d.t, d.nova.Command(d.t, "sim", "replay", file))
	if !regexp.MustCompile(name + ` .* reap of data/\S+: rule 6(?s:.*)has objected:\s+delete local/data/(?s:.*)does not repeat it`).MatchString(said) {
		d.t.Errorf("the incident file is not understood:\n%s", said)
	}
}

// checkTokens requires that the issued tokens work, except the revoked ones.
func (d *dev) checkTokens(m *manifest) {
	for i, token := range m.Issued {
		want := http.StatusOK
		if token.Revoked {
			want = http.StatusUnauthorized
		}
		status, answer := d.request(http.MethodGet, "/v1/streams/logs/records/tail", "",
			"S2-Basin", client.DefaultBasin, "Authorization", "Bearer "+token.Secret)
		if status != want {
			d.t.Errorf("issued token %d: %d %s, want %d", i, status, answer, want)
		}
	}
}

// awaitRetention waits until the expired records are gone.
func (d *dev) awaitRetention(m *manifest) {
	for _, s := range m.Streams {
		if s.MaxAgeMs == 0 {
			continue
		}
		eventually(d.t, func() error {
			for r, err := range d.open(s).Read(d.t.Context()) {
				if err == nil && r.SeqNum < s.First {
					err = fmt.Errorf("%s keeps expired records", s.Name)
				}
				return err
			}
			return nil
		})
	}
}

func (d *dev) open(s *stream) *client.Stream {
	options := []client.Option{client.Token(d.token)}
	if s.Key != nil {
		options = append(options, client.EncryptionKey(s2.EncryptionKey(s.Key)))
	}
	c, err := client.New(d.url, options...)
	must(d.t, err)
	return c.Stream(format0.Basin(s.Bucket), s.Name)
}

// checkStreams compares the list of streams, their policies and all their records with a manifest.
func (d *dev) checkStreams(m *manifest) {
	t := d.t
	c, err := client.New(d.url, client.Token(d.token))
	must(t, err)
	var listed, want []string
	for basin, err := range c.Basins(t.Context(), "") {
		must(t, err)
		for info, err := range c.Streams(t.Context(), basin.Name, "") {
			must(t, err)
			listed = append(listed, basin.Name+"/"+info.Name)
		}
	}
	for _, s := range m.Streams {
		want = append(want, format0.Basin(s.Bucket)+"/"+s.Name)
		config, err := d.open(s).Config(t.Context())
		must(t, err)
		if string(*config.StorageClass) != s.Class || config.RetentionPolicy.AgeSecs != uint64(s.MaxAgeMs/1000) {
			t.Errorf("%s has the class %s and the policy %+v", s.Name, *config.StorageClass, config.RetentionPolicy)
		}
		if tail, err := d.open(s).Tail(t.Context()); err != nil || tail.SeqNum != s.end() {
			t.Errorf("%s ends at %+v, want %d: %v", s.Name, tail, s.end(), err)
		}
		var got []s2.SequencedRecord
		for r, err := range d.open(s).Read(t.Context()) {
			must(t, err)
			got = append(got, r)
		}
		s.check(t, got)
		if s.Key != nil {
			refused(t, d.stream(d.nova, "", "read", "-b", s.Bucket, s.Name), "NOVA_ENCRYPTION_KEY")
		}
	}
	if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(listed)), want) {
		t.Errorf("the streams are %q, want %q", listed, want)
	}
}

func (s *stream) check(t *testing.T, got []s2.SequencedRecord) {
	t.Helper()
	want := s.Records[s.First:]
	if len(got) != len(want) {
		t.Fatalf("%s has %d records, want %d", s.Name, len(got), len(want))
	}
	for i, r := range got {
		if w := want[i]; r.SeqNum != s.First+uint64(i) || !bytes.Equal(r.Body, w.Data) || r.Timestamp == 0 || w.Time != 0 && r.Timestamp != w.Time {
			t.Errorf("%s has %.40q at %+v, want %.40q at %d with time %d", s.Name, r.Body, r.Position, w.Data, s.First+uint64(i), w.Time)
		}
	}
}

// objects returns the files of a directory's objects whose keys match.
func objects(t *testing.T, dir string, match func(key string) bool) (files []string) {
	buckets := datadir.ObjectsDir(filepath.Join(dir, servedDir))
	if _, err := os.Stat(buckets); err != nil {
		buckets = filepath.Join(dir, "s3")
	}
	must(t, fs.WalkDir(os.DirFS(buckets), ".", func(path string, e fs.DirEntry, err error) error {
		if _, key, ok := strings.Cut(path, "/"); err == nil && !e.IsDir() && ok && match(key) {
			files = append(files, filepath.Join(buckets, path))
		}
		if errors.Is(err, fs.ErrNotExist) { // An auditor is at work.
			return nil
		}
		return err
	}))
	return files
}

func oldObjects(t *testing.T, dir string) []string {
	return objects(t, dir, func(key string) bool { return strings.HasPrefix(key, "chain/") || strings.HasPrefix(key, "data/") })
}

func TestFixturesHoldEveryKindOfState(t *testing.T) {
	tier.Long(t)
	for _, name := range append([]string{release0, release1, release2}, ofFormat3...) {
		decodeWriter := format.DecodeWriter
		if name == release0 {
			decodeWriter = stored.DecodeWriter
		}
		t.Run(name, func(t *testing.T) {
			f := openFixture(t, name)
			rows := stored.Rows{Meta: f.config.Meta}
			var all strings.Builder
			must(t, rows.Each(t.Context(), "", "", func(r core.Row) error { all.WriteString("\n" + r.Key); return nil }))
			for _, kind := range []string{"ref/", "trim/", "due/denorm/", "due/settle/", "due/reap/", "due/trimcheck/", "due/retention/", "due/teardown/"} {
				if !strings.Contains(all.String(), "\n"+kind) {
					t.Errorf("no row under %s", kind)
				}
			}
			row, err := rows.Get(t.Context(), keys.Writer(1))
			must(t, err)
			if w, err := decodeWriter(row.Val); err != nil || w.End >= f.Streams[0].end() {
				t.Errorf("no slot is unabsorbed: %+v, %v", w, err)
			}
			if objects(t, f.dir, func(key string) bool { return strings.Contains(key, "~") }) == nil {
				t.Error("no settled object has a revision")
			}
			if !slices.ContainsFunc(objects(t, f.dir, func(string) bool { return true }), func(file string) bool {
				b, err := os.ReadFile(file)
				return err == nil && bytes.HasPrefix(b, []byte("fence "))
			}) {
				t.Error("no chain has a fence")
			}
			if name == release6+withoutBucket && f.Incident == "" {
				t.Error("there is no incident file")
			}
			for _, kind := range []string{"/nova/backup/", "/nova/part/", "/nova/log/"} {
				if (name == release2 || isServed(name)) && objects(t, f.dir, func(key string) bool { return strings.Contains(key, kind) }) == nil {
					t.Errorf("no object under %s", kind)
				}
			}
		})
	}
}
