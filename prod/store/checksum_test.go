package store_test

import (
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/prod/store"
)

// Ceph accepts any CRC-32C.
func TestTheProbeFindsAChecksumThatIsChecked(t *testing.T) {
	for name, c := range map[string]struct {
		ignored []string // the probe's keys whose damage is accepted
		header  string
		logs    string
	}{
		"CRC-32C": {nil, "X-Amz-Checksum-Crc32c", ""},
		"MD5":     {[]string{"/crc"}, "Content-Md5", "ignores CRC-32C"},
		"none":    {[]string{"/crc", "/md5"}, "Content-Md5", "checks no checksum"},
	} {
		t.Run(name, func(t *testing.T) {
			var announced atomic.Bool
			s, log := provider(t, store.Config{SinglePut: true}, func(w http.ResponseWriter, r *http.Request) bool {
				if strings.HasSuffix(r.URL.Path, "/slot") {
					announced.Store(r.Header.Get(c.header) != "")
				}
				w.Header().Set("Etag", "tag")
				return r.Method == http.MethodPut && slices.Contains(c.ignored, "/"+path.Base(r.URL.Path))
			})
			_, err := s.Probe(t.Context())
			must(t, err)
			slot := body("bytes")
			slot.CRC, slot.HasCRC = format.CRC([]byte("bytes")), true
			do(t, s, core.Create(core.Obj{Store: s.Name(), Key: "slot"}, nil, soon()), slot, core.OK)
			if !announced.Load() || log.saying("level=") != len(c.ignored) || c.logs != "" && log.saying(c.logs) != 1 {
				t.Errorf("%s is sent: %v; %d lines are logged, want %q", c.header, announced.Load(), log.saying("level="), c.logs)
			}
		})
	}
}
