package streak

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestEachLongStreakIsOneWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Failures
		for _, c := range []struct{ minutes, warnings int }{{4, 0}, {4, 0}, {60, 1}, {6, 1}} {
			var text strings.Builder
			log := slog.New(slog.NewTextHandler(&text, nil))
			for range c.minutes {
				f.Log(log, "it fails", errors.New("the cause"))
				time.Sleep(time.Minute)
			}
			f.Log(log, "it fails", nil)
			if strings.Count(text.String(), "the cause") != c.warnings {
				t.Errorf("after %d minutes: %s", c.minutes, &text)
			}
		}
	})
}
