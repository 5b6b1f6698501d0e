package releases

import (
	"archive/zip"
	"bytes"
	"embed"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"
)

//go:embed testdata
var testdata embed.FS

// mixed is the directory of release 0 after release 1 has run on it.
const mixed = release0 + "-then-" + release1

const manifestFile, tokensFile = "manifest.json", "tokens"

// manifest is what a directory's clients were told.
type manifest struct {
	Streams  []*stream
	Token    string // in the directory's file of tokens, if it has one
	Issued   []issuedToken
	Incident string // the name of the incident file among the objects, if there is one
	HeldAt   string `json:",omitempty"` // the --at of an unfinished recovery, if there is one
	Handled  int    `json:",omitempty"` // the records of the first stream that a worker has handled, if one has run
}

// issuedToken is a token that was issued through the API.
type issuedToken struct {
	Secret  string
	Revoked bool
}

type stream struct {
	Bucket, Name, Class string
	MaxAgeMs            int64
	Fence               string
	Key                 []byte // of an encrypted stream
	First               uint64
	Records             []record // from sequence number 0 on
}

type record struct {
	Time uint64 // 0: nobody has read the record
	Data []byte
}

func (s *stream) end() uint64 { return uint64(len(s.Records)) }

// dataOf returns the --data of a fixture's server.
func dataOf(name, dir string) string {
	if isServed(name) {
		return filepath.Join(dir, servedDir)
	}
	return dir
}

// pack stores a data directory as a fixture.
func pack(t *testing.T, name, dir string, m *manifest) {
	t.Helper()
	text, err := json.Marshal(m)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, manifestFile), text, 0o600))
	logs, err := filepath.Glob(filepath.Join(dataOf(name, dir), "etcd/member/wal/*"))
	must(t, err)
	for _, log := range logs { // etcd preallocates 64 MB for each.
		b, err := os.ReadFile(log)
		must(t, err)
		must(t, os.Truncate(log, int64(len(bytes.TrimRight(b, "\x00"))/4096+2)*4096))
	}
	must(t, os.RemoveAll(filepath.Join(dir, servedDir, "run", "etcd"))) // An archive holds no socket.
	must(t, os.RemoveAll(filepath.Join(dir, servedDir, "objects", ".ballast")))
	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	must(t, w.AddFS(os.DirFS(dir)))
	must(t, w.Close())
	must(t, os.WriteFile(filepath.Join("testdata", name+".zip"), archive.Bytes(), 0o644))
}

// unpack returns a copy of a fixture.
func unpack(t *testing.T, name string) (dir string, m *manifest) {
	t.Helper()
	archive, err := testdata.ReadFile("testdata/" + name + ".zip")
	must(t, err)
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	must(t, err)
	dir = t.TempDir()
	must(t, os.CopyFS(dir, files))
	text, err := os.ReadFile(filepath.Join(dir, manifestFile))
	must(t, err)
	must(t, json.Unmarshal(text, &m))
	m.expire()
	return dir, m
}

// expire drops the records that have expired since the fixture was written, and waits for those that
// would during a test. Release 0 allowed no age policy that outlasts a fixture.
func (m *manifest) expire() {
	const writing, longestTest = 2 * time.Minute, 10 * time.Minute
	written := time.UnixMilli(int64(m.Streams[0].Records[0].Time)).Add(writing)
	for _, s := range m.Streams {
		left := time.Until(written) + time.Duration(s.MaxAgeMs)*time.Millisecond
		if s.MaxAgeMs > 0 && s.First < s.end() && left < longestTest {
			time.Sleep(left)
			s.First = s.end()
		}
	}
}
