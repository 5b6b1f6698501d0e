package steptest

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestCoverageNamesWhatNoCaseHasDrawn(t *testing.T) {
	type Limits struct{ Drawn, Fixed, Exempt int }
	type config struct {
		Limits
		Given, Unset func()
	}
	v := Cover(t)
	for i := range 2 {
		Options(v, nil, &config{Limits: Limits{Drawn: i, Fixed: 7}, Given: func() {}}, "Exempt")
		v.Event(nil, "met", i == 0)
		v.Event(nil, "unmet", false)
	}
	if got, want := v.missing([]string{"met", "unmet"}), []string{"Limits.Fixed", "config.Unset", "unmet"}; !slices.Equal(got, want) {
		t.Errorf("%q are missing, want %q", got, want)
	}
}

func TestTheExcuseOfAFaultLapses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := &Case{Recovery: time.Second}, time.Now()
		c.Disturb()
		for _, want := range []bool{true, false} {
			time.Sleep(time.Second)
			if c.DisturbedSince(began) != want {
				t.Errorf("after %v, a fault excuses: %t", time.Since(began), !want)
			}
		}
	})
}
