package plan

import (
	"testing"

	"nova/core"
	"nova/core/format"
)

func TestThresholdsShrinkOnlyWithDialsOfSeconds(t *testing.T) {
	usual := [...]core.Ms{30 * minute, 30 * minute, 5 * minute, 5 * minute}
	for retry, want := range map[core.Ms][4]core.Ms{
		5 * minute: usual, 5 * minute / 2: usual, 10 * minute: usual,
		400: {2400, 2400, 400, 400},
	} {
		d := &core.Dials{GateRetry: retry}
		if got := [...]core.Ms{BetweenRounds(d), leastRoundAge(d), BetweenDamageChecks(d), BetweenEmptyChecks(d)}; got != want {
			t.Errorf("with a teardown's retry after %d ms, the thresholds are %v, want %v", retry, got, want)
		}
	}
}

// Spec R11.
func TestTheSmallRangeHasChunksUnder256KiB(t *testing.T) {
	d := core.SpecDials()
	for n, want := range map[int64]int64{256<<10 - 1: 0, 256 << 10: 256 << 10} {
		footer := format.EncodeFooter([]format.Chunk{{Stream: 1, Count: 1, Len: n}})
		if got := SmallRangeStart(&d, footer); got != want {
			t.Errorf("with a chunk of %d bytes the small range starts at %d, want %d", n, got, want)
		}
	}
}
