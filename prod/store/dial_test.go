package store

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"
)

// All uploads wait in their first write, with their buffers filled, before any is received.
func TestConcurrentUploadsSendTheirOwnBytes(t *testing.T) {
	const full = len(uploadBuffer{})
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			var receivers []func()
			for i, size := range rapid.SliceOfN(rapid.SampledFrom([]int{1, 1000, full, full + 1}), 2, 5).Draw(t, "sizes") {
				body := bytes.Repeat([]byte{byte(i + 1)}, size)
				near, far := net.Pipe()
				go func() {
					// The limit hides the reader's WriteTo, which needs no buffer.
					if n, err := (uploadConn{near}).ReadFrom(io.LimitReader(bytes.NewReader(body), int64(size))); err != nil || n != int64(size) {
						t.Errorf("upload %d sends %d of %d bytes: %v", i, n, size, err)
					}
					_ = near.Close() // It cannot fail in memory.
				}()
				synctest.Wait()
				receivers = append(receivers, func() {
					if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, body) {
						t.Errorf("upload %d arrives with other bytes than its own: %v", i, err)
					}
				})
			}
			for _, receive := range receivers {
				receive()
			}
		})
	})
}
