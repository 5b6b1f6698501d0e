package servercmd

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/s2"
)

// stagingFile is a staging file in memory.
type stagingFile struct {
	mu    sync.Mutex
	bytes []byte
}

func (f *stagingFile) ReadAt(b []byte, off int64) (n int, _ error) {
	f.with(func(file []byte) { n = copy(b, file[off:]) })
	return n, nil
}

func (f *stagingFile) WriteAt(b []byte, off int64) (n int, _ error) {
	f.with(func(file []byte) { n = copy(file[off:], b) })
	return n, nil
}

func (*stagingFile) Close() error { return nil }

func (f *stagingFile) with(use func(file []byte)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	use(f.bytes)
}

func (f *stagingFile) has(text string) (found bool) {
	f.with(func(file []byte) { found = bodies.Contain(string(file), text) })
	return found
}

// copyingServer has 20 streams with 10 records each, every one in a slot of its own. The star remembers none of them.
type copyingServer struct {
	*agedServer
	file *stagingFile
}

const copiedStreams, copiedRecords = 20, 10

func copiedRecord(stream, record int) string {
	return fmt.Sprintf("record %d of user %d.", record, stream)
}

func newCopyingServer(t *testing.T) copyingServer {
	t.Helper()
	file := &stagingFile{bytes: make([]byte, 1<<20)}
	a := newAgedServer(t, fmt.Sprintf("--standard-bucket=%s --express-bucket=%[1]s --denorm-age-cap=20m", agedBucket), 1, func(a *agedServer) {
		a.flags.auditor.StagingFile, a.flags.auditor.StagingBytes, a.recent = file, int64(len(file.bytes)), 1
	})
	for stream := range copiedStreams {
		a.must(a.stream(fmt.Sprint("s", stream)).Create(t.Context(), s2.StreamConfig{}))
		for record := range copiedRecords {
			_, err := a.append(fmt.Sprint("s", stream), copiedRecord(stream, record))
			a.must(err)
		}
	}
	time.Sleep(time.Minute)
	return copyingServer{a, file}
}

func (s copyingServer) readAll() {
	for stream := range copiedStreams {
		read := 0
		for record, err := range s.stream(fmt.Sprint("s", stream)).Read(s.Context()) {
			s.must(err)
			if want := copiedRecord(stream, read); string(record.Body) != want {
				s.Fatalf("it reads %q, want %q", record.Body, want)
			}
			read++
		}
		if read != copiedRecords {
			s.Fatalf("stream %d has %d records", stream, read)
		}
	}
}

func (s copyingServer) slotGets() int64 {
	return s.meter.read().requests[agedRequest{"GET", keys.SlotsPrefix}]
}

func TestReadersAndRewritesFetchNoSlotThatTheServerHasWritten(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		s := newCopyingServer(t)
		s.readAll()
		time.Sleep(25 * time.Minute)
		const erasureLooks = 3 // Each reads the footer of the chain's first slot, from the bucket.
		if spans, gets := s.countRows().spans, s.slotGets(); spans > 0 || gets > erasureLooks {
			t.Errorf("%d rows wait for a rewrite, and slots were fetched %d times", spans, gets)
		}
		s.readAll()
	})
}

func TestADamagedLocalCopyChangesNoResult(t *testing.T) {
	tier.Long(t)
	for name, readsFirst := range map[string]bool{"a reader": true, "a rewrite": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newCopyingServer(t)
				s.file.with(func(file []byte) { copy(file, bytes.ReplaceAll(file, []byte("of user"), []byte("OF USER"))) })
				if readsFirst {
					s.readAll()
				}
				time.Sleep(25 * time.Minute)
				if spans, gets := s.countRows().spans, s.slotGets(); spans > 0 || gets < copiedStreams*copiedRecords {
					t.Errorf("%d rows wait for a rewrite, and slots were fetched %d times", spans, gets)
				}
				s.readAll()
			})
		})
	}
}

// Another server's auditor may be the one that deletes the slots. So the copy must be gone well before.
func TestTheLocalCopyIsErasedBeforeItsSlots(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, func(t *testing.T) {
		s, text := newCopyingServer(t), copiedRecord(0, 0)
		if !s.file.has(text) {
			t.Fatal("the record has no local copy")
		}
		s.must(s.stream("s0").Delete(t.Context()))
		for minutes := 0; s.file.has(text); minutes++ {
			if minutes == 36 {
				t.Fatal("the local copy keeps the deleted record")
			}
			time.Sleep(time.Minute)
		}
		time.Sleep(5 * time.Minute)
		if s.countObjects(text).withText == nil {
			t.Error("the local copy was erased less than five minutes before the slot")
		}
	})
}
