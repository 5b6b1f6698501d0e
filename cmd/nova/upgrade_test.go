package main

import (
	"strings"
	"testing"

	"nova/core/format"
)

func TestAnUpgradeOfACurrentClusterNamesNoStep(t *testing.T) {
	simulate(t, "", func(c *simulated) {
		defer c.star.stop()
		want := "the cluster is in format " + format.Newest().String()
		if got := strings.TrimSpace(c.says(true, want, "upgrade")); got != want {
			c.Errorf("nova upgrade prints %q, want only %q", got, want)
		}
	})
}
