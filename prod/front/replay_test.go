package front

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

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
				b.acknowledge()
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
