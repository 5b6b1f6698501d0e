package host

import (
	"bytes"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/internal/testkit/tier"
	"nova/prod/journal"
	"nova/prod/s2"
)

// stored returns all rows and objects, with backups and the change log, by their keys.
func (s *stores) stored() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string]string{}
	s.world.Meta.Range("", "\xff", func(r core.Row) bool {
		all[r.Key] = r.Val
		return true
	})
	for _, b := range slices.Concat(s.world.Buckets(), s.beside.Buckets()) {
		for i := range b.Len() {
			all[b.Object(i).Key] = b.Object(i).Body.Read(0, b.Object(i).Size())
		}
	}
	return all
}

func settledKeys(r *run) (settled []string) {
	for key := range r.s.stored() {
		if strings.HasPrefix(key, "data/") {
			settled = append(settled, key)
		}
	}
	return settled
}

// The reference model judges every read. The same life of a plain stream shows that the search can succeed.
func TestAnEncryptedStreamIsReadBackAndFoundNowhere(t *testing.T) {
	tier.Computing(t)
	for name, encrypted := range map[string]bool{"encrypted": true, "plain": false} {
		t.Run(name, func(t *testing.T) {
			parallel(t)
			bubble(t, 1, func(l Life) Report {
				var log bytes.Buffer
				dir := t.TempDir()
				l.shape.encrypted, l.shape.cache, l.shape.unprobed, l.shape.hurried = encrypted, true, true, true
				l.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
				l.Turns = must(journal.Open(journal.Config{Dir: dir, MaxBytes: 256 << 20, BufferBytes: 64 << 20, Log: l.Log}))
				l.Dials = func(d *core.Dials) { d.SizeTrigger = 1 << 20 } // so that one object has all records
				r := l.begin()
				liveThroughEveryMove(t, r)
				found, rep := r.s.stored(), r.end(nil)
				if err := l.Turns.Close(); err != nil {
					t.Error(err)
				}
				found["the log"] = log.String()
				for _, file := range must(fs.Glob(os.DirFS(dir), "*")) {
					found["the journal"] += string(must(fs.ReadFile(os.DirFS(dir), file)))
				}
				var with []string
				for place, text := range found {
					if hasSecret(text) {
						with = append(with, place)
					}
				}
				if encrypted != (with == nil) || found["the log"] == "" || !strings.Contains(found["the journal"], basin) {
					t.Errorf("the key or plaintext is in %q; the log has %d bytes, and the journal %d", with, len(found["the log"]), len(found["the journal"]))
				}
				return rep
			})
		})
	}
}

// liveThroughEveryMove reads a stream through both stars after a rewrite, a GC, a failover and a restore.
func liveThroughEveryMove(t *testing.T, r *run) {
	u, s := r.newUser(0), &topic{name: "s"}
	defer u.over.CloseIdleConnections()
	if err := u.createStream(basin, s.name, settings{}); err != nil {
		t.Fatal(err)
	}
	send := func(at *node, records ...s2.Record) {
		in := s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: make([]byte, 500)}}}}
		for _, record := range records {
			in.Records = append(in.Records, s2.AppendRecord{Record: record})
		}
		for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(200 * time.Millisecond) {
			var b *sentBatch
			r.s.locked(func() { b = r.told.sends(s2.AppendInput{Records: slices.Clone(in.Records)}, nil) })
			if u.sendBatch(s, b, at); b.fate == acknowledged {
				return
			}
		}
		t.Errorf("star %s takes no append", at.name)
	}
	readBack := func(after string) {
		r.readBack([]*topic{s})
		if d := u.read(s, r.stars[1], s2.Read{From: s2.FromSeqNum}, s2.Protobuf); len(d.records) == 0 {
			t.Errorf("after %s no record is read: %v", after, d.err)
		}
	}
	for i := range 20 {
		send(r.stars[i%2]) // The first star leads, and the second forwards.
	}
	readBack("the appends")
	r.waitForRest()
	rewritten := settledKeys(r)
	readBack("the rewrite")

	r.s.locked(func() { r.told.asks(law.Ask{Stream: r.told.id(s.name), Trim: 18}) })
	send(r.stars[1], s2.Command{Name: s2.Trim, First: 18}.Record())
	time.Sleep(time.Second)
	r.waitForRest()
	// The trim leaves live records in the last object, so only a GC can have replaced it.
	if left := settledKeys(r); len(rewritten) == 0 || slices.ContainsFunc(left, func(key string) bool { return slices.Contains(rewritten, key) }) {
		t.Errorf("the settled objects were %q, and are %q after the trim", rewritten, left)
	}
	readBack("the GC")

	send(r.stars[0])
	r.die(r.stars[0], starKilled)
	send(r.stars[1])
	readBack("the failover")

	r.suffer(disaster{metastoreDeleted, &recoveries{}})
	send(r.stars[0])
	readBack("the restore")
	var list s2.StreamList
	call(u, request{method: http.MethodGet, path: "/streams"}, "", &list)
	if len(list.Streams) != 1 || (list.Streams[0].Cipher != nil) != r.shape.encrypted {
		t.Errorf("after the restore the list is %s", encodeJSON(list))
	}
}

// A star may still take a name for that of a plain stream, which another star has replaced.
func TestNoPlaintextIsWrittenForAStreamThatWasReplaced(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.shape.unprobed, l.shape.hurried = true, true
		r := l.begin()
		u := r.newUser(0)
		defer u.over.CloseIdleConnections()
		const in = "replaced-streams"
		send := func(star int, method, path, body string, header ...string) {
			if x := call[nothing](u, request{method: method, path: path, basin: in, header: header, to: r.stars[star]}, body, nil); x.err != nil {
				t.Errorf("%s: %v", x.what, x.err)
			}
		}
		r.s.locked(func() { r.s.told = nil }) // The ledger knows only the streams of topics.
		send(0, "PUT", "/basins/"+in, "")
		send(0, "PUT", "/streams/s", "")
		send(0, "POST", "/streams/s/records", `{"records":[{}]}`)
		r.s.locked(func() { r.told.doomBasin(in) })
		send(1, "PATCH", "/basins/"+in, `{"stream_cipher":"aes-256-gcm"}`)
		send(1, "DELETE", "/streams/s", "")
		send(1, "PUT", "/streams/s", "")
		send(0, "POST", "/streams/s/records", `{"records":[{"body":"`+mark+`"}]}`, s2.EncryptionKeyHeader, usersKey.Base64())
		for key, text := range r.s.stored() {
			if hasSecret(text) {
				t.Errorf("%s has the plaintext", key)
			}
		}
		return r.end(nil)
	})
}
