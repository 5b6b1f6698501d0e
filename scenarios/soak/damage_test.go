package soak

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/novabin"
	"nova/internal/tier"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// damaged is a star and an auditor whose stores lose and change objects.
type damaged struct {
	*disaster
	flags         []string
	star, auditor *fleet.Process
	written       map[string]int // records, by stream
}

// twoReplicas gives each slot two replicas.
var twoReplicas = []string{"--standard-bucket=nova-standard,second"}

func newDamaged(t *testing.T, flags []string, starFlags ...string) *damaged {
	nova := novabin.Current(t)
	t.Parallel() // They mostly wait for graces.
	flags = append([]string{localDials}, flags...)
	d := &damaged{disaster: &disaster{Fleet: fleet.Start(t, nova, fleet.Config{InitFlags: flags, Buckets: []string{"second"}}), t: t, nova: nova}, flags: flags, written: map[string]int{}}
	d.star, d.auditor = d.Star(nova, "star", slices.Concat(flags, starFlags)...), d.Auditor(nova, "auditor", flags...)
	d.churn.client = d.Client(time.Minute, d.star)
	return d
}

func (d *damaged) says(succeeds bool, says string, args ...string) string {
	d.t.Helper()
	return d.run(succeeds, says, slices.Concat(args, d.flags)...)
}

func bodyOf(stream string, n int) []byte { return fmt.Appendf(nil, "<%s %04d>", stream, n) }

// add appends records one by one, so that each is a chunk. Padding makes them longer.
func (d *damaged) add(stream string, records, padding int) {
	d.t.Helper()
	s := d.churn.client.Stream(client.DefaultBasin, stream)
	if d.written[stream] == 0 {
		d.must(s.Create(d.t.Context(), s2.StreamConfig{}))
	}
	for range records {
		body := append(bodyOf(stream, d.written[stream]), make([]byte, padding)...)
		_, err := s.Append(d.t.Context(), client.Batch{Records: []client.Record{client.Bytes(body)}})
		d.must(err)
		d.written[stream]++
	}
}

// holders returns the files under a pattern that have a record.
func (d *damaged) holders(pattern, stream string, n int) []string {
	return slices.DeleteFunc(d.Objects(pattern), func(file string) bool {
		content, _ := os.ReadFile(file) // It may just have been deleted.
		return !bytes.Contains(content, bodyOf(stream, n))
	})
}

const settledFiles, slotFiles = "data/*/*/*/*", "chain/*/*/*"

// settled waits until only one settled object has a record, and no slot, and returns its file.
func (d *damaged) settled(stream string, n int) string {
	d.t.Helper()
	d.await(fmt.Sprintf("record %d of %s is only in a settled object", n, stream), func() bool {
		return len(d.holders(slotFiles, stream, n)) == 0 && len(d.holders(settledFiles, stream, n)) == 1
	})
	return d.holders(settledFiles, stream, n)[0]
}

// flip changes one byte of a file, and returns the function that changes it back.
func (d *damaged) flip(file string, at func(content []byte) int) (undo func()) {
	d.t.Helper()
	content, err := os.ReadFile(file)
	d.must(err)
	i := at(content)
	undo = func() {
		content[i] ^= 1
		d.must(os.WriteFile(file, content, 0o600))
	}
	undo()
	return undo
}

func inRecord(stream string, n int) func([]byte) int {
	return func(content []byte) int { return bytes.Index(content, bodyOf(stream, n)) + 1 }
}

func inFooter(content []byte) int { return len(content) - 40 }

// forget restarts the star, which has the newest records in memory.
func (d *damaged) forget() { d.star.Restart(d.nova) }

// get reads one record, and returns the status. It fails the test for wrong bytes.
func (d *damaged) get(stream string, n int) int {
	d.t.Helper()
	request, err := http.NewRequestWithContext(d.t.Context(), http.MethodGet, fmt.Sprintf("%s/v1/streams/%s/records?seq_num=%d&count=1", d.star.URL, stream, n), nil)
	d.must(err)
	request.Header.Set("S2-Basin", client.DefaultBasin)
	response, err := http.DefaultClient.Do(request)
	d.must(err)
	defer func() { d.must(response.Body.Close()) }()
	text, err := io.ReadAll(response.Body)
	d.must(err)
	var batch struct{ Records []struct{ Body string } }
	if response.StatusCode == http.StatusOK && (json.Unmarshal(text, &batch) != nil || len(batch.Records) != 1 || !strings.HasPrefix(batch.Records[0].Body, string(bodyOf(stream, n)))) {
		d.t.Fatalf("record %d of %s is %.200s", n, stream, text)
	}
	return response.StatusCode
}

// reads checks that the records [first, end) of a stream get a status, and all others are read.
func (d *damaged) reads(stream string, first, end, status int) {
	d.t.Helper()
	for n := range d.written[stream] {
		want := http.StatusOK
		if first <= n && n < end {
			want = status
		}
		if got := d.get(stream, n); got != want {
			d.t.Fatalf("a read of record %d of %s gets %d, not %d", n, stream, got, want)
		}
	}
}

// awaitLost waits until nova lost ls lists exactly some ranges, such as "logs 3-4".
func (d *damaged) awaitLost(want ...string) (listed []daemon.MissingRange) {
	d.t.Helper()
	var got []string
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		listed, got = nil, nil
		d.must(json.Unmarshal([]byte(d.says(true, "", "lost", "ls", "--json")), &listed))
		for _, m := range listed {
			got = append(got, fmt.Sprintf("%s %d-%d", m.Name, m.First, m.Last))
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return listed
		}
	}
	d.t.Fatalf("nova lost ls lists %q, not %q", got, want)
	return nil
}

func (d *damaged) awaitHealthy() {
	d.t.Helper()
	d.await("the cluster is healthy", func() bool {
		_, err := d.Run(d.nova, append([]string{"status"}, d.flags...)...)
		return err == nil
	})
	d.says(true, "every invariant holds", "verify")
}

// A reader meets a settled object that is gone. The operator is told, puts it back, loses it again,
// and accepts that.
func TestObjectLost(t *testing.T) {
	tier.Soak(t)
	d := newDamaged(t, nil)
	d.add("logs", 5, 0)
	d.add("other", 5, 0)
	file, aside := d.settled("logs", 4), filepath.Join(t.TempDir(), "object")
	d.forget()
	d.must(os.Rename(file, aside))
	d.reads("logs", 0, 5, http.StatusServiceUnavailable)
	object := d.awaitLost("logs 0-4")[0].Object
	d.says(false, "have no intact copy", "status")
	d.says(true, "records 0 to 4 have no intact copy", "why", client.DefaultBasin+"/logs")
	d.says(true, "unreadable", "why", client.DefaultBasin+"/logs@2")
	d.says(true, "missing or damaged", "why", object)
	d.await("the metric counts it", func() bool { return d.auditor.Metric("nova_damage_records") == 1 })

	d.must(os.Rename(aside, file))
	d.awaitLost()
	d.awaitHealthy()
	d.await("the metric is 0 again", func() bool { return d.auditor.Metric("nova_damage_records") == 0 })

	d.must(os.Remove(file))
	d.add("logs", 3, 0) // Their rewrite meets the loss.
	d.awaitLost("logs 0-4")
	d.settled("logs", 7)
	d.says(true, "5 of 5 are given up", "lost", "accept", object)
	d.reads("logs", 0, 5, http.StatusGone)
	d.reads("other", 0, 0, 0)
	d.awaitHealthy()
}

// A changed byte in a settled object costs the records of one chunk. One in its footer costs all, and
// the object is still deleted.
func TestChangedByteInASettledObject(t *testing.T) {
	tier.Soak(t)
	d := newDamaged(t, nil)
	d.add("logs", 9, 0)
	d.add("footer", 3, 0)
	file, torn := d.settled("logs", 8), d.settled("footer", 2)
	d.flip(file, inRecord("logs", 4))
	d.flip(torn, inFooter)
	d.forget()
	d.says(false, "/logs, records 4-4", "verify")
	d.awaitLost()
	d.says(false, "/footer, records 0-2", "verify", "--report", "--basin", client.DefaultBasin, "--stream", "footer")
	d.awaitLost("footer 0-2")
	d.says(false, "see nova lost ls", "verify", "--report", "--rate-mib", "1")
	d.awaitLost("footer 0-2", "logs 4-4")
	d.reads("logs", 4, 5, http.StatusServiceUnavailable)

	d.says(true, "1 of 1 are given up", "lost", "accept", "--all")
	d.reads("logs", 4, 5, http.StatusGone)
	d.reads("footer", 0, 3, http.StatusGone)
	d.says(true, "lost, as an operator accepted", "why", client.DefaultBasin+"/logs@4")
	d.add("logs", 2, 0) // The object that marks the loss is filled like any other.
	if last := d.settled("logs", 10); last == file || d.settled("logs", 3) != last {
		t.Errorf("the intact records of %s were not rewritten into %s", file, last)
	}
	d.await("the object without a footer is deleted", func() bool { return len(d.holders(settledFiles, "footer", 0)) == 0 })
	d.reads("logs", 4, 5, http.StatusGone)
	d.awaitHealthy()
}

// A damaged last object does not park the rewrites of its stream. It is large enough for the store
// to copy it, and no such copy replaces it: so putting the byte back repairs everything.
func TestDamagedTail(t *testing.T) {
	tier.Soak(t)
	d := newDamaged(t, nil)
	d.add("logs", 8, 900<<10)
	d.add("logs", 1, 0)
	file := d.settled("logs", 8)
	if d.settled("logs", 0) != file {
		t.Fatal("the stream has several objects")
	}
	undo := d.flip(file, inRecord("logs", 2))
	d.forget()
	d.add("logs", 6, 900<<10)
	d.awaitLost("logs 2-2")
	d.settled("logs", 14)
	if parked := d.Rows("park/"); parked > 0 || d.settled("logs", 1) != file {
		t.Fatalf("%d markers are parked, or the damaged object was replaced", parked)
	}
	d.reads("logs", 2, 3, http.StatusServiceUnavailable)
	undo()
	d.awaitLost()
	d.reads("logs", 0, 0, 0)
	d.awaitHealthy()
}

// Each replica of a slot that is large enough for a server-side copy has another record damaged.
// Readers and the rewrite take each record from the replica that has it.
func TestCopyUnchecked(t *testing.T) {
	tier.Soak(t)
	d := newDamaged(t, twoReplicas, "--slot-mib=8", "--append-linger=1s")
	d.add("logs", 1, 0)
	d.auditor.Stop()
	var slot string
	var n int // the slot has this record and the next
	d.await("a slot is large enough for a server-side copy", func() bool {
		writer := d.churn.client.Stream(client.DefaultBasin, "logs").Writer(t.Context())
		for n = d.written["logs"] + 5; d.written["logs"] < n+7; d.written["logs"]++ {
			d.must(writer.Add(client.Bytes(append(bodyOf("logs", d.written["logs"]), make([]byte, 900<<10)...))))
		}
		d.must(writer.Close())
		slot = d.holders(slotFiles, "logs", n)[0]
		info, err := os.Stat(slot)
		d.must(err)
		return info.Size() >= 5<<20 && slices.Equal(d.holders(slotFiles, "logs", n+1), []string{slot})
	})
	d.flip(slot, inRecord("logs", n))
	d.flip(strings.Replace(slot, "nova-standard", "second", 1), inRecord("logs", n+1))
	d.forget()
	d.reads("logs", 0, 0, 0)
	d.await("the readers' finding is recorded", func() bool { return d.Rows("damage/copies/") == 1 })
	d.says(true, "no intact copy in [nova-standard second]", "lost", "ls", "--copies")
	d.says(true, "COPY slot", "verify", "--basin", client.DefaultBasin)
	d.awaitLost()
	d.must(d.auditor.Start(d.nova))
	d.settled("logs", n+6)
	d.forget()
	d.reads("logs", 0, 0, 0)
	d.awaitHealthy()
}

// One slot is gone, one has a damaged record, and one a damaged footer. Only the records of the first
// two wait: later ones are rewritten, and their slots deleted.
func TestLostSlotsHoldUpNothing(t *testing.T) {
	tier.Soak(t)
	d := newDamaged(t, nil)
	d.auditor.Stop()
	for range 5 { // Each in a batch of its own.
		d.add("logs", 1, 0)
		d.await("the record is absorbed", func() bool { return d.Rows("ref/") == int64(d.written["logs"]) })
	}
	d.must(os.Remove(d.holders(slotFiles, "logs", 1)[0]))
	d.flip(d.holders(slotFiles, "logs", 2)[0], inRecord("logs", 2))
	d.flip(d.holders(slotFiles, "logs", 3)[0], inFooter)
	d.must(d.auditor.Start(d.nova))
	d.add("logs", 3, 0)
	d.add("other", 3, 0)
	d.awaitLost("logs 1-1", "logs 2-2")
	for _, n := range []int{0, 3, 4, 7} {
		d.settled("logs", n)
	}
	d.settled("other", 2)
	d.forget()
	d.reads("logs", 1, 3, http.StatusServiceUnavailable)
	d.says(true, "1 of 1 are given up", "lost", "accept", "--all")
	d.reads("logs", 1, 3, http.StatusGone)
	d.await("every slot is deleted", func() bool { return len(d.Objects(slotFiles)) == 0 })
	d.awaitHealthy()
}

// A scrub keeps to its rate, and one that is killed goes on where it was. It finds a damaged backup.
func TestScrubResumes(t *testing.T) {
	tier.Soak(t)
	d := newDamaged(t, nil)
	for i := range 6 {
		d.add(fmt.Sprint("s", i), 1, 512<<10)
	}
	for i := range 6 {
		d.settled(fmt.Sprint("s", i), 0)
	}
	d.auditor.Stop()
	d.flip(d.settled("s0", 0), inRecord("s0", 0))
	for _, part := range d.Objects("nova/part/*") {
		d.flip(part, func([]byte) int { return 3 })
	}
	position := filepath.Join(t.TempDir(), "position")
	first := d.Command(d.nova, "verify", localDials, "--resume", position, "--rate-mib=0.2", "--report")
	d.must(first.Start())
	var state daemon.Scrubbed
	d.await("the position is saved", func() bool {
		text, _ := os.ReadFile(position)
		return json.Unmarshal(text, &state) == nil && state.Streams >= 2
	})
	d.must(first.Process.Kill())
	if err := first.Wait(); err == nil || state.Streams == 6 {
		t.Fatalf("3 MiB were read at once: %v, %+v", err, state)
	}
	d.flip(d.settled("s1", 0), inRecord("s1", 0)) // The scrub is past it.
	d.says(false, "not of", "verify", "--resume", position, "--basin", client.DefaultBasin)
	out := d.says(false, "going on at", "verify", "--resume", position, "--report")
	if _, err := os.Stat(position); err == nil || !strings.Contains(out, "/s0, records 0-0") || strings.Contains(out, "/s1, records") || !strings.Contains(out, "6 of 6 streams") {
		t.Errorf("the second run says:\n%s", out)
	}
	d.says(true, "backup nova/part/", "lost", "ls", "--copies")
	d.must(d.auditor.Start(d.nova))
	d.await("newer backups replace the damaged one", func() bool { return d.Rows("damage/copies/") == 0 })
}

func (d *damaged) await(what string, done func() bool) {
	d.t.Helper()
	for deadline := time.Now().Add(90 * time.Second); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			status, _ := d.Run(d.nova, append([]string{"status"}, d.flags...)...)
			d.t.Fatalf("it never happens that %s:\n%s", what, status)
		}
	}
}
