package format0

import (
	"testing"

	"pgregory.net/rapid"

	"nova/internal/s2name"
)

func TestBucketsKeepTheirNames(t *testing.T) {
	for bucket, basin := range map[string]string{"default": "nova-default", "telemetry": "telemetry", "logs": "format0-logs", "A_b": "format0x-415f62"} {
		if Basin(bucket) != basin {
			t.Errorf("%q maps to %q", bucket, Basin(bucket))
		}
	}
}

func TestEveryNameBecomesValid(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := string(rapid.SliceOfN(rapid.Byte(), 1, 1024).Draw(t, "name"))
		if basin := Basin(name); s2name.CheckBasin(basin) != nil || s2name.CheckStream(Stream(name)) != nil {
			t.Fatalf("basin %q, stream %q", basin, Stream(name))
		}
	})
}
