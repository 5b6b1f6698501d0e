package api

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/prod/budget"
	"nova/prod/s2"
)

func TestATryBeginsAtTheFirstUnacknowledgedFrame(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var messages [][]byte
		var sent bytes.Buffer
		for i, size := range rapid.SliceOfN(rapid.IntRange(0, 9000), 1, 30).Draw(t, "sizes") {
			messages = append(messages, bytes.Repeat([]byte{byte(i)}, size))
			frame, _ := s2.EncodeFrame(messages[i], s2.NoCompression, false) // It is short.
			sent.Write(frame)
		}
		var pieces []io.Reader
		for sent.Len() > 0 {
			pieces = append(pieces, bytes.NewReader(sent.Next(rapid.IntRange(1, 20_000).Draw(t, "piece"))))
		}
		var shared atomic.Int64
		others := rapid.SampledFrom([]int64{0, replayAll}).Draw(t, "kept by others")
		shared.Store(others)
		b := newReplay(io.MultiReader(pieces...), &shared, true)
		body := b.reader()
		for read, acknowledged := 0, 0; read < len(messages); {
			if f, err := s2.ReadFrame(body, nil); err != nil || !bytes.Equal(f.Body, messages[read]) {
				t.Fatalf("frame %d has %d bytes: %v", read, len(f.Body), err)
			}
			read++
			for range rapid.IntRange(0, read-acknowledged).Draw(t, "acknowledgements") {
				b.acknowledge(1)
				acknowledged++
			}
			if rapid.IntRange(0, 3).Draw(t, "moves") < 3 {
				continue
			}
			if !b.rewind() {
				if others == 0 || read == acknowledged {
					t.Fatal("there was room, and the body cannot be read again")
				}
				break
			}
			if n, _ := body.Read(make([]byte, 1)); n > 0 {
				t.Fatal("an earlier try still reads")
			}
			body, read = b.reader(), acknowledged
		}
		if b.close(http.NewResponseController(httptest.NewRecorder())); shared.Load() != others {
			t.Fatalf("%d bytes are not returned", shared.Load()-others)
		}
	})
}

func TestADeadlineReplacesTheGoroutineThatAwaitsTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source, client := io.Pipe()
		b := newReplay(source, new(atomic.Int64), false)
		first := replayReader{b, 0}
		var successorGot error
		goesOn := make(chan bool)
		go func() { goesOn <- first.awaitBytes(func() { _, successorGot = first.Read(make([]byte, 1)) }) }()
		synctest.Wait()
		b.setDeadline(time.Now())
		synctest.Wait()
		if !errors.Is(successorGot, os.ErrDeadlineExceeded) || !b.rewind() {
			t.Fatalf("the successor has got %v, or there is no other try", successorGot)
		}
		_, _ = client.Write([]byte("late"))
		_ = client.Close()
		if <-goesOn {
			t.Error("the goroutine goes on beside its successor")
		}
		if got, err := io.ReadAll(b.reader()); string(got) != "late" {
			t.Errorf("the next try reads %q: %v", got, err)
		}
	})
}

func TestABusySessionKeepsItsBufferAndAnIdleOneDoesNot(t *testing.T) {
	frame, _ := s2.EncodeFrame(make([]byte, 1000), s2.NoCompression, false) // It is short.
	var shared atomic.Int64
	b := newReplay(bytes.NewReader(bytes.Repeat(frame, 1000)), &shared, true)
	if _, err := io.ReadAll(b.reader()); err != nil {
		t.Fatal(err)
	}
	grown := shared.Load()
	if b.acknowledge(999); shared.Load() != grown {
		t.Errorf("with a frame on its way, the buffer has gone from %d to %d bytes", grown, shared.Load())
	}
	if b.acknowledge(1); shared.Load() != 0 {
		t.Errorf("an idle session holds %d bytes", shared.Load())
	}
}

func TestOnlyAShortFrameOfFewRecordsNeedsNoLoan(t *testing.T) {
	for _, c := range []struct {
		records, size int
		borrows       bool
	}{{1, 1000, false}, {1, 2000, true}, {300, 0, true}} {
		in := s2.AppendInput{Records: slices.Repeat([]s2.AppendRecord{{Record: s2.Record{Body: make([]byte, c.size)}}}, c.records)}
		sent, _ := s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false) // It is short.
		from := &sender{ctx: t.Context(), requests: budget.NewPool(1 << 20)}
		frame, err := from.readFrame(bytes.NewReader(sent))
		if err == nil {
			in, err = from.decode(frame.Body, s2.Encoding{Media: s2.Session})
		}
		if used := from.requests.UsedBytes(); err != nil || len(in.Records) != c.records || (used > 0) != c.borrows {
			t.Errorf("%d records of %d bytes: %d are decoded, with a loan of %d bytes: %v", c.records, c.size, len(in.Records), used, err)
		}
	}
}
