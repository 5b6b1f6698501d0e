package directory

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// erasing is a server with tokens, whose default basin creates streams at their first append.
type erasing struct {
	*rig
	server *fleet.Process
	admin  string // a token
	api    *client.Client
}

func newErasing(r *rig, server func(flags ...string) *fleet.Process) *erasing {
	e := &erasing{rig: r}
	e.admin = regexp.MustCompile(`nova_\S+`).FindString(r.run(true, "nova_", "token", "admin", "--file", r.path("tokens"), "--basin", "*", "--may", "read,append,manage"))
	e.server = r.start(server("--tokens", r.path("tokens")))
	e.api = e.clientWith(e.admin)
	_, err := e.api.ConfigureBasin(r.t.Context(), client.DefaultBasin, s2.BasinPatch{CreateStreamOnAppend: s2.To(true)})
	must(r.t, err)
	return e
}

func (e *erasing) clientWith(token string) *client.Client {
	c, err := client.New(e.server.URL, client.Token(token), client.Patience(time.Minute))
	must(e.t, err)
	return c
}

// issue returns a token that may do everything with the streams of a prefix.
func (e *erasing) issue(id, prefix string, autoPrefix bool) string {
	all := &s2.ReadWrite{Read: true, Write: true}
	token, err := e.api.IssueToken(e.t.Context(), s2.TokenInfo{ID: id, AutoPrefixStreams: autoPrefix, Scope: s2.Scope{
		Basins: &s2.ResourceSet{Exact: new(client.DefaultBasin)}, Streams: &s2.ResourceSet{Prefix: &prefix}, OpGroups: &s2.OpGroups{Basin: all, Stream: all},
	}})
	must(e.t, err)
	return token
}

func (e *erasing) command(token string, args ...string) *exec.Cmd {
	cmd := e.Command(e.nova, args...)
	cmd.Env = append(cmd.Env, "NOVA_TOKEN="+token, "NOVA_SERVER="+e.server.URL)
	return cmd
}

func (e *erasing) as(token string, succeeds bool, says string, args ...string) string {
	e.t.Helper()
	out, err := e.command(token, args...).CombinedOutput()
	if (err == nil) != succeeds || !strings.Contains(string(out), says) {
		e.t.Fatalf("nova %s: %v, want %q:\n%s", args, err, says, out)
	}
	return string(out)
}

// commandIn returns the arguments of the first command in an output that begins with some words.
func commandIn(t testing.TB, output, command string) []string {
	t.Helper()
	found := regexp.MustCompile(`\n  nova (` + command + ` .*)\n`).FindStringSubmatch(output)
	if found == nil {
		t.Fatalf("nova %s is not printed:\n%s", command, output)
	}
	return strings.Fields(found[1])
}

// withFlag returns a copy of some arguments, in which a flag has another value if it is among them.
func withFlag(args []string, flag, value string) []string {
	args = slices.Clone(args)
	if i := slices.Index(args, flag); i >= 0 {
		args[i+1] = value
	}
	return args
}

// state runs the command of a proof, whose exit code must say whether the streams are gone.
func (e *erasing) state(proof []string) s2.ErasureState {
	e.t.Helper()
	var errs bytes.Buffer
	why := e.command(e.admin, append(withFlag(proof, "--server", e.server.URL), "--json")...)
	why.Stderr = &errs
	out, failed := why.Output()
	var answer struct{ Erasure s2.Erasure }
	if json.Unmarshal(out, &answer) != nil || (failed == nil) != (answer.Erasure.State == s2.ErasureGone) {
		e.t.Fatalf("nova %s: %v, with %s%s", proof, failed, out, &errs)
	}
	return answer.Erasure.State
}

func (e *erasing) awaitGone(proof []string) {
	e.t.Helper()
	await(e.t, "nova why says gone", func() bool { time.Sleep(time.Second / 4); return e.state(proof) == s2.ErasureGone })
}

// filesWith is grep -rl, and also searches compressed chunks.
func filesWith(t testing.TB, marker string, folders ...string) (found []string) {
	for _, folder := range folders {
		must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
			var content []byte
			if err == nil && entry.Type().IsRegular() {
				content, err = os.ReadFile(path)
			}
			if bodies.Contain(string(content), marker) {
				found = append(found, path)
			}
			if errors.Is(err, fs.ErrNotExist) { // The server has just deleted it.
				return nil
			}
			return err
		}))
	}
	return found
}

// produce appends to some streams in turn until the test ends, whatever the answers are.
func (e *erasing) produce(token, prefix, marker string) (acked *atomic.Int64) {
	ctx, stop := context.WithCancel(e.t.Context())
	var running sync.WaitGroup
	e.t.Cleanup(func() { stop(); running.Wait() })
	api, acked := e.clientWith(token), new(atomic.Int64)
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			batch := client.Batch{Records: []client.Record{client.Text(marker + rand.Text())}}
			if _, err := api.Stream(client.DefaultBasin, fmt.Sprint(prefix, i%8)).Append(ctx, batch); err == nil {
				acked.Add(1)
			}
			time.Sleep(50 * time.Millisecond)
		}
	})
	return acked
}

// through returns the address of a proxy that calls a function before it passes on each deletion of a stream, and
// refuses the deletion if that returns false.
func (e *erasing) through(passes func(deletion int64) bool) string {
	server, err := url.Parse(e.server.URL)
	must(e.t, err)
	proxy := httputil.NewSingleHostReverseProxy(server)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // A test kills the server.
	var deletions atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/v1/streams/") && !passes(deletions.Add(1)) {
			s2.Refuse(w, r, s2.Errorf(s2.CodeInvalid, "the test interrupts the deletion"))
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	e.t.Cleanup(front.Close)
	return front.URL
}

// eraseBesideProducers returns the command of the proof, once that says gone.
func (e *erasing) eraseBesideProducers(folders ...string) []string {
	t, erased, kept := e.t, rand.Text(), rand.Text()
	ofUser := e.produce(e.issue("phone", "users/42/", true), "chat/", erased)
	ofNeighbour := e.produce(e.issue("neighbour", "users/420/", true), "chat/", kept)
	await(t, "the user's records are in slots and in settled objects", func() bool {
		files := strings.Join(filesWith(t, erased, folders...), " ")
		return ofUser.Load() >= 16 && strings.Contains(files, "/chain/") && regexp.MustCompile(`/data/nova-default/`).MatchString(files)
	})

	reached, killed := make(chan struct{}), make(chan struct{})
	front := e.through(func(deletion int64) bool {
		if deletion == 4 {
			close(reached)
		}
		if deletion >= 4 {
			<-killed
		}
		return true
	})
	var output bytes.Buffer
	deletion := e.command(e.admin, "stream", "delete", "--prefix", "users/42/", "--yes", "--server", front)
	deletion.Stdout, deletion.Stderr = &output, &output
	must(t, deletion.Start())
	<-reached
	e.server.Kill()
	close(killed)
	e.start(e.server)
	if deletion.Wait() != nil { // A slow start has outlasted its patience.
		output.WriteString(e.as(e.admin, true, "has no stream", "stream", "delete", "--prefix", "users/42/", "--yes"))
	}
	proof := commandIn(t, output.String(), "why")
	e.awaitGone(proof)
	if files := filesWith(t, erased, folders...); files != nil {
		t.Errorf("nova why says gone, but these files have the user's records: %q", files)
	}
	before := ofNeighbour.Load()
	await(t, "the neighbour goes on appending", func() bool { return ofNeighbour.Load() > before })
	if filesWith(t, kept, folders...) == nil {
		t.Error("no file has the neighbour's records")
	}
	return proof
}

func TestAUserIsErasedBesideItsProducerAndTheProofOutlastsARestore(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	e := newErasing(r, func(flags ...string) *fleet.Process { return r.server("data", append(flags, localDials)...) })
	_, err := e.api.Stream(client.DefaultBasin, "single").Append(t.Context(), client.Batch{Records: []client.Record{client.Text("one")}})
	must(t, err)
	ofStream := commandIn(t, e.as(e.admin, true, "deleted", "stream", "delete", "single"), "why")
	if state := e.state(ofStream); state == s2.ErasureUnconfirmed || state == s2.ErasureExists {
		t.Errorf("a deleted stream is %s", state)
	}
	ofPrefix := e.eraseBesideProducers(r.path("data"))
	withoutTime := []string{"why", "--prefix", "users/42/", "--data", r.path("data")}
	if state := e.state(withoutTime); state != s2.ErasureUnconfirmed {
		t.Errorf("the audit logs alone make an erased prefix %s", state)
	}
	e.as(e.admin, false, "To prove the erasure later", "stream", "delete", "--prefix", "users/42/", "--yes")
	r.awaitStatus("data", "every stream that was deleted before")
	if at := e.server.Metric("nova_erased_before_timestamp_seconds"); at == 0 || at > float64(time.Now().Unix()) {
		t.Errorf("the metric of the erasure time is %v", at)
	}

	e.server.Stop()
	must(t, os.RemoveAll(r.path("data/etcd")))
	e.server = e.start(r.server("data", localDials, "--tokens", r.path("tokens"), "--restore"))
	e.api = e.clientWith(e.admin)
	for want, proofs := range map[s2.ErasureState][][]string{
		s2.ErasureGone:        {ofPrefix, ofStream},
		s2.ErasureUnconfirmed: {withoutTime, {"why", "--prefix", "usres/42/"}},
		s2.ErasureExists:      {withFlag(ofPrefix, "--prefix", "users/")},
	} {
		for _, proof := range proofs {
			if state := e.state(proof); state != want {
				t.Errorf("after a restore, nova %s says %s, want %s", proof, state, want)
			}
		}
	}
	e.as(e.issue("tenant", "users/", false), false, "does not cover", "why", "--prefix", "users/42/")
}

func TestAUserIsErasedFromABucket(t *testing.T) {
	tier.Soak(t)
	r := newRig(t)
	r.Fleet = fleet.Start(t, r.nova, fleet.Config{NoInit: true, Buckets: []string{"streams"}})
	e := newErasing(r, func(flags ...string) *fleet.Process {
		return r.Server("serve", append(flags, localDials, "--data", r.path("data"), "--bucket", "streams")...)
	})
	e.eraseBesideProducers(r.path("data"), r.BucketsDir())
}

func TestThePrintedUndoBringsAPrefixBack(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	e := newErasing(r, func(flags ...string) *fleet.Process { return r.server("data", flags...) })
	const streams = 5
	for _, c := range []struct {
		whole, typed, token string
		isInterrupted       bool
		isRepeated          bool
		undoesAs            string
	}{
		{whole: "users/1/", typed: "users/1/", token: e.admin, isInterrupted: true, undoesAs: e.admin},
		{whole: "acme/runs/", typed: "runs/", token: e.issue("acme", "acme/", true), isInterrupted: true, isRepeated: true},
		{whole: "beta/runs/", typed: "runs/", token: e.issue("beta", "beta/", true), undoesAs: e.admin},
	} {
		for i := range streams {
			name := fmt.Sprint(c.whole, i)
			_, err := e.api.Stream(client.DefaultBasin, name).Append(t.Context(), client.Batch{Records: []client.Record{client.Text(name)}})
			must(t, err)
		}
		front := e.through(func(deletion int64) bool { return !c.isInterrupted || deletion <= 2 })
		out := e.as(c.token, !c.isInterrupted, fmt.Sprintf("%q", c.whole), "stream", "delete", "--prefix", c.typed, "--yes", "--server", front)
		if c.isRepeated {
			e.as(c.token, true, "deleted 3 streams", "stream", "delete", "--prefix", c.typed, "--yes")
		}
		undo := commandIn(t, out, "basin recover")
		if c.token != e.admin { // Only an administrator learns where the objects are.
			undo = append(undo, "--data", r.path("data"))
		}
		e.as(cmp.Or(c.undoesAs, c.token), true, "recovered", undo...)
		exported := e.as(e.admin, true, "", "stream", "read", "--prefix", c.whole)
		for i := range streams {
			if line := fmt.Sprintf("%s%d\t%[1]s%[2]d\n", c.whole, i); strings.Count(exported, line) != 1 {
				t.Errorf("after the undo of %s, the export lacks %q:\n%s", c.whole, line, exported)
			}
		}
	}
}
