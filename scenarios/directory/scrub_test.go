package directory

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
)

// Nobody reads the streams, and nobody runs nova verify.
func TestAServerFindsALostAndALeakedObjectByItself(t *testing.T) {
	tier.Processes(t)
	l := newLeaky(t)
	for _, name := range []string{"lost", "live"} {
		l.stream("create", name)
		l.stream("append", name)
	}
	lost := l.settled("lost")
	leaked, _ := l.settled("live").as(t, 1)
	l.awaitNoSlots()
	l.awaitHealthy("data", "the last scrub finished")

	must(t, os.Remove(filepath.Join(l.objects, lost.key)))
	l.put(leaked)
	poll.Within(5*time.Minute).Until(t, "the metrics have both findings", func() bool {
		metrics := l.server.Page("/metrics")
		return strings.Contains(metrics, "\nnova_damage_records 1\n") && strings.Contains(metrics, "\nnova_scrub_findings 1\n")
	})
	if status := l.operate(false, "no intact copy", "status"); !strings.Contains(status, leaked.key) || !l.has(leaked) {
		t.Fatalf("%s exists: %t, and status says:\n%s", leaked.key, l.has(leaked), status)
	}
	await(t, "the console agrees", func() bool {
		page := l.server.Page("/console/status")
		return strings.Contains(page, "the last scrub finished") && strings.Contains(page, "nothing would ever delete")
	})

	l.put(lost)
	l.operate(true, "TAKEN "+leaked.key, "reclaim")
	l.awaitHealthy("data", "HEALTHY")
}
