package main

import (
	"testing"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
)

// No auditor runs, so only the command can settle the chain, or make its batch due.
//
// Spec ND2, ST20, ND1.
func TestTheFlagsOfADecommission(t *testing.T) {
	for flag, want := range map[string]struct{ settled, due bool }{
		"":            {settled: true, due: true},
		"--cool-down": {settled: true},
		"--force":     {},
	} {
		t.Run(flag, func(t *testing.T) {
			simulate(t, oneBucket, func(c *simulated) {
				c.add("logs", 1)
				c.star.stop()
				c.says(false, "the write-ahead log has not ended yet", "node decommission --star star "+flag)
				time.Sleep(250 * time.Second) // longer than a request lives, and shorter than a batch waits
				c.says(false, "in the way", "node decommission --star star "+flag)
				marker, err := format.DecodeBatchMarker(c.rows("due/denorm/")[0].Val)
				c.must(err)
				settled, due := len(c.rows(keys.Decommission("star"))) == 1, marker.Ready <= cluster.WallClock()
				if settled != want.settled || due != want.due {
					c.Errorf("the chain is settled: %t, and its batch is due: %t; want %+v", settled, due, want)
				}
			})
		})
	}
}
