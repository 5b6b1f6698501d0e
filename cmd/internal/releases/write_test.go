package releases

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/format0"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/prod/client"
	"nova/prod/s2"
)

var writeFixtures = flag.Bool("write-fixtures", false, "write testdata again, with the binaries of the releases")

// A kill decides which slots stay unabsorbed. TestFixturesHoldEveryKindOfState judges the result.
func TestWriteFixtures(t *testing.T) {
	if !*writeFixtures {
		t.Skip("overwrites the committed fixtures: pass -write-fixtures to regenerate them")
	}
	for _, release := range slices.Concat([]string{release1, release2}, suffixed(postgresReleases, onPostgres), ofFormat3) {
		t.Run(release, func(t *testing.T) {
			dir, m := writeDirectory(t, release)
			pack(t, release, dir, m)
		})
	}
	t.Run(withHold, writeHold)
	t.Run(release0, func(t *testing.T) {
		dir, m := writeDirectory(t, release0)
		must(t, os.RemoveAll(filepath.Join(dir, "journal"))) // Only release 0 replays its journals.
		pack(t, release0, dir, m)
		overwrite(t, dir, m)
		must(t, os.RemoveAll(filepath.Join(dir, "journal")))
		pack(t, mixed, dir, m)
	})
}

// writer uses a release's server, and keeps the manifest.
type writer struct {
	*dev
	*manifest
	release string
}

// writeDirectory has a release's binary fill a data directory, and kills it at work.
func writeDirectory(t *testing.T, release string) (string, *manifest) {
	commit, _, _ := strings.Cut(release, "-")
	nova, dir := novabin.Release(t, commit), t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "objmeta"), 0o755)) // An archive keeps no extended attributes.
	start := serverOf(t, release, dir)
	w := &writer{dev: start(nova), manifest: &manifest{}, release: release}
	if release != release0 {
		w.Token = strings.TrimSpace(output(t, nova.Command(t, "token", "all", "--file", filepath.Join(dir, tokensFile), "-b", "*", "--may", "read,append,manage")))
	}
	const year = 365 * 24 * time.Hour
	logs := w.create("default", "logs", "standard", 0)
	trimmed := w.create("default", "trimmed", "standard", 0)
	w.create("default", "empty", "standard", 0)
	w.create("ops", "also empty", "standard", year)
	path := w.create("default", "a/b ü", "standard", 0)
	kept := w.create("telemetry", "kept", "express", year)
	expired := w.create("ops", "expired", "standard", time.Second)
	deleted := w.create("default", "deleted", "standard", 0)
	active := []*stream{logs, kept}
	if isServed(release) {
		active = append(active, w.createEncrypted("encrypted", "secret"))
	}
	for round := range 2 { // The second round makes revisions.
		for _, s := range append([]*stream{trimmed, path, expired, deleted}, active...) {
			w.append(s, fmt.Sprint(s.Name, " ", round), "", "\xff\x00 two\nlines")
		}
		time.Sleep(3 * time.Second)
		w.drain("denorm")
	}
	expired.First, trimmed.First = expired.end(), 4
	w.verb(trimmed, "trim", "4")
	if release != release0 {
		trimmed.Records = append(trimmed.Records, record{Data: s2.Command{Name: s2.Trim, First: 4}.Record().Body})
		w.fence(kept, "owner")
	} else {
		w.append(path, strings.Repeat("x", 1<<20+1)) // more than the S2 API takes
	}
	for _, s := range []*stream{logs, trimmed, kept} {
		w.readTimes(s)
	}
	must(t, w.child.End(syscall.SIGTERM)) // The next start fences the chains.
	if release == release6+withoutBucket {
		w.dev = start(withBug(t, commit))
		w.provokeIncident(path)
	}
	w.dev = start(nova)
	if release == release2 || isServed(release) {
		w.changeAroundABackup()
		if release == release6+withoutBucket {
			w.packCopy(dir)
		}
		must(t, w.child.End(syscall.SIGTERM)) // The first fences may be swept by now.
		w.dev = start(nova)
	}
	if commit == release12 {
		w.workOn(logs, dir)
	}
	for _, s := range active {
		w.append(s, "absorbed")
	}
	w.verb(deleted, "delete")
	w.Streams = slices.DeleteFunc(w.Streams, func(s *stream) bool { return s == deleted })
	time.Sleep(200 * time.Millisecond)
	for range 3 {
		for _, s := range slices.Backward(active) {
			w.append(s, "last")
		}
	}
	w.child.Kill()
	if w.postgres != nil {
		writeDump(t, w.postgres, dir)
	}
	return dir, w.manifest
}

// withBug builds a release whose reap-checks delete without a second probe. Only a bug makes an incident file.
func withBug(t *testing.T, commit string) novabin.Binary {
	const script = `git -C ../../.. archive "$1" | tar -x -C "$2" && cd "$2" &&
		sed -i.sound 's/case confirmed:/case true:/' core/duty/reapcheck.go && go build -buildvcs=false ./cmd/nova`
	dir := t.TempDir()
	output(t, exec.CommandContext(t.Context(), "sh", "-c", script, "sh", commit, dir))
	return novabin.Binary(filepath.Join(dir, "nova"))
}

// provokeIncident has a server withBug replace a stream's settled object, and stops it.
func (w *writer) provokeIncident(s *stream) {
	w.append(s, "replaces an object")
	listed := poll.Within(time.Minute).Match(w.t, `\.incident`, func() string { return output(w.t, w.operate("incident", "ls")) })
	w.Incident = regexp.MustCompile(`\S+\.incident`).FindString(listed)
	must(w.t, w.child.End(syscall.SIGTERM))
}

// packCopy writes the fixture backupCopy.
func (w *writer) packCopy(dir string) {
	to := w.t.TempDir()
	must(w.t, os.Link(filepath.Join(dir, tokensFile), filepath.Join(to, tokensFile)))
	output(w.t, w.operate("backup", "copy", "--to", dataOf(backupCopy, to)))
	pack(w.t, backupCopy, to, w.manifest)
}

// changeAroundABackup leaves some changes in a backup, and others only in the change log.
func (w *writer) changeAroundABackup() {
	token := func(args ...string) string {
		c := w.nova.Command(w.t, slices.Concat([]string{"token"}, args, []string{"--server", w.url})...)
		return strings.TrimSpace(output(w.t, c))
	}
	issue := func(id string) string { return token("issue", id, "--prefix", "logs", "--ops", "check-tail") }
	w.Issued = []issuedToken{{Secret: issue("backed-up")}, {Secret: issue("revoked"), Revoked: true}}
	output(w.t, w.operate("backup", "now"))
	w.Issued = append(w.Issued, issuedToken{Secret: issue("logged")})
	token("revoke", "revoked")
	w.append(w.create("late", "logged", "standard", 0), "after the backup")
}

// overwrite does what a user of release 1 would on a directory of release 0, which seems empty.
// The new streams take the ids of the first old ones.
func overwrite(t *testing.T, dir string, m *manifest) {
	w := &writer{dev: startDev(t, novabin.Release(t, release1), dir), manifest: &manifest{}, release: release1}
	for _, name := range []string{"logs", "unusable"} { // Both fail over the old writer row, after they have replaced the descriptor.
		w.request(http.MethodPost, "/v1/streams", `{"stream":"`+name+`"}`, "Content-Type", "application/json", "S2-Basin", client.DefaultBasin)
	}
	path := w.create("default", "a/b ü", "standard", 0)
	time.Sleep(4 * time.Second) // The leases of the killed stars expire.
	w.append(path, "newer")
	w.readTimes(path)
	time.Sleep(10 * time.Second) // The auditors cut the old chains, and park what they cannot decode.
	must(t, w.child.End(syscall.SIGTERM))
	for _, s := range m.Streams {
		if s.Name == path.Name {
			s.Name += ".format0"
		}
	}
	m.Streams = append(m.Streams, path, &stream{Bucket: "default", Name: "unusable", Class: "standard"})
}

func (w *writer) verb(s *stream, verb string, args ...string) string {
	bucket := s.Bucket
	if w.release != release0 {
		bucket = format0.Basin(bucket)
	}
	return output(w.t, w.stream(w.nova, "", append([]string{verb, "-b", bucket, s.Name}, args...)...))
}

func (w *writer) create(bucket, name, class string, maxAge time.Duration) *stream {
	s := &stream{Bucket: bucket, Name: name, Class: class, MaxAgeMs: maxAge.Milliseconds()}
	if w.release != release0 {
		w.request(http.MethodPost, "/v1/basins", `{"basin":"`+format0.Basin(bucket)+`"}`, "Content-Type", "application/json")
	}
	w.verb(s, "create", "--class", class, "--max-age", maxAge.String())
	w.Streams = append(w.Streams, s)
	return s
}

func (w *writer) createEncrypted(basin, name string) *stream {
	output(w.t, w.nova.Command(w.t, "basin", "create", basin, "--cipher", "aes-256-gcm", "--server", w.url))
	s := w.create(basin, name, "standard", 0)
	s.Key = []byte("thirty-two bytes of a test's key")
	return s
}

// append goes over HTTP: a process would take longer to end than a slot to be absorbed.
func (w *writer) append(s *stream, bodies ...string) {
	var lines strings.Builder
	for _, body := range bodies {
		must(w.t, json.NewEncoder(&lines).Encode(map[string][]byte{"base64": []byte(body)}))
		s.Records = append(s.Records, record{Data: []byte(body)})
	}
	path := "/v1/streams/" + url.PathEscape(s.Name) + "/records"
	if w.release == release0 {
		path = "/v1/records?" + url.Values{"bucket": {s.Bucket}, "name": {s.Name}}.Encode()
	}
	header := []string{"Content-Type", "application/x-ndjson", "S2-Basin", format0.Basin(s.Bucket)}
	if s.Key != nil {
		header = append(header, "S2-Encryption-Key", (*s2.EncryptionKey)(s.Key).Base64())
	}
	if status, answer := w.request(http.MethodPost, path, lines.String(), header...); status != http.StatusOK {
		w.t.Fatalf("append to %s: %d %s", s.Name, status, answer)
	}
}

func (w *writer) fence(s *stream, token string) {
	_, err := w.open(s).Append(w.t.Context(), client.Batch{Records: []client.Record{{Record: s2.Command{Name: s2.Fence, Token: token}.Record()}}})
	must(w.t, err)
	s.Fence, s.Records = token, append(s.Records, record{Data: []byte(token)})
}

func (w *writer) readTimes(s *stream) {
	seq := s.First
	for line := range strings.Lines(w.verb(s, "read", "--json", "--from", fmt.Sprint(seq))) {
		var r struct {
			Timestamp uint64
			TimeMs    uint64 `json:"time_ms"`
		}
		must(w.t, json.Unmarshal([]byte(line), &r))
		s.Records[seq].Time = max(r.Timestamp, r.TimeMs)
		seq++
	}
}
