package directory

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

func TestADirectoryNoticesAWrongClockAndAMisplacedBackup(t *testing.T) {
	tier.Processes(t)
	r, ctx := newRig(t), t.Context()
	server := r.start(r.server("outer/data"))
	tool(t, "grep", "WARN.*a new, empty one was created", server.LogFile())
	must(t, of(texts(1)).make(ctx, r.client(server).Stream(client.DefaultBasin, "s")))
	server.Kill()
	r.refused(r.server("outer"), "give --data "+r.path("outer/data"))
	r.refused(r.server("outer/data/objects"), "lies in the directory of another cluster")

	if state, err := unix.Adjtimex(new(unix.Timex)); err == nil && state != unix.TIME_ERROR {
		t.Skip("a time service vouches for this machine's clock")
	}
	clock := r.path("outer/data/objects/.clock")
	// Moving the directory's time one way is like moving the machine's clock the other.
	startWithClock := func(lead time.Duration) {
		saved, err := os.ReadFile(clock)
		must(t, err)
		fields := strings.Fields(string(saved))
		offset, err := strconv.ParseInt(fields[2], 10, 64)
		must(t, err)
		fields[2] = fmt.Sprint(offset - lead.Milliseconds())
		must(t, os.WriteFile(clock, []byte(strings.Join(fields[:6], " ")), 0o600)) // That form has no checksum.
		r.start(server)
		r.run(true, "record 0", "stream", "read", "s", "--server", server.URL)
		r.awaitStatus("outer/data", "remove "+clock)
	}
	startWithClock(-2 * time.Hour)
	_, err := r.Client(fleet.NoRetries, server).Stream(client.DefaultBasin, "s").Append(ctx, client.Batch{Records: texts(1)})
	if !s2.HasCode(err, s2.CodeRateLimited) || !strings.Contains(err.Error(), "behind its directory's") {
		t.Fatalf("an append by a slow clock: %v", err)
	}
	must(t, os.Remove(clock))
	_, err = r.client(server).Stream(client.DefaultBasin, "s").Append(ctx, client.Batch{Records: texts(1)})
	must(t, err)

	server.Stop()
	r.start(server)
	_, err = r.client(server).Stream(client.DefaultBasin, "s").Append(ctx, client.Batch{Records: texts(1)})
	must(t, err)
	server.Kill()
	startWithClock(2 * time.Hour)
	_, err = r.client(server).Stream(client.DefaultBasin, "s").Append(ctx, client.Batch{Records: texts(1), Match: client.At(3)})
	must(t, err)
}

func TestACopyPassesAnAcceptedLoss(t *testing.T) {
	tier.Processes(t)
	r, ctx := newRig(t), t.Context()
	server := r.start(r.server("data"))
	must(t, of(texts(1), texts(2), texts(3)).make(ctx, r.client(server).Stream(client.DefaultBasin, "s")))
	slots := r.files("data/objects/local/*/chain/*/*/*")
	server.Restart(r.nova) // It has the slots' refs then, and has forgotten their records.
	r.run(true, "record 2", "stream", "read", "s", "--from", "3", "--server", server.URL)
	must(t, os.Remove(slots[len(slots)-2]))
	r.run(false, "records 1-2", "verify", "--report", "--basin", client.DefaultBasin, "--data", r.path("data"))
	r.run(true, "2 of 2 are given up", "lost", "accept", "--all", "--data", r.path("data"))
	r.run(false, "the source has lost 2 records, the first at number 1", "copy", "nova-default/s", "nova-default/saved", "--server", server.URL)
	r.run(true, "record 0\n\n\nrecord 0\nrecord 1\nrecord 2\n", "stream", "read", "saved", "--server", server.URL)

	r.run(false, "not a pattern", "copy", "nova-default", "other-basin", "--prefix", "s*", "--server", server.URL)
	port := server.URL[strings.LastIndexByte(server.URL, ':')+1:]
	r.run(false, "are the same", "copy", "--all", "--source", "localhost:"+port, "--target", port)
}
