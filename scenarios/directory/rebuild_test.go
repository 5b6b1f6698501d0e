package directory

import (
	"fmt"
	"os"
	"testing"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// Somebody removes a new settled object, and nobody reads its stream or verifies anything.
func TestAServerRebuildsAnObjectThatWasRemoved(t *testing.T) {
	tier.Processes(t)
	const records, settled = 100, "data/objects/local/*/data/*/*/*/*"
	r := newRig(t)
	server := r.start(r.server("data", localDials))
	// The trim-check's pause only keeps a slow test from coming too late for the slot. Any pause stops the scrub, so
	// that of the GC leaves it to the trim-check to find the loss.
	for _, duty := range []string{"trimcheck", "gc"} {
		r.run(true, "", "pause", duty, "--for=1h", "--reason=test", "--data", r.path("data"))
	}
	stream := r.client(server).Stream(client.DefaultBasin, "logs")
	must(t, stream.Create(t.Context(), s2.StreamConfig{}))
	var batch client.Batch
	for n := range records {
		batch.Records = append(batch.Records, client.Text(fmt.Sprint("record ", n)))
	}
	_, err := stream.Append(t.Context(), batch)
	must(t, err)
	await(t, "the records are rewritten", func() bool { return server.Metric("nova_auditor_settle_objects_total") > 0 })
	must(t, os.Remove(r.files(settled)[0]))
	r.run(true, "", "resume", "trimcheck", "--data", r.path("data"))

	await(t, "the slot is deleted", func() bool { return r.files("data/objects/local/*/chain/*/*/*") == nil })
	server.Restart(r.nova) // It remembers recent records.
	read := 0
	for record, err := range r.client(server).Stream(client.DefaultBasin, "logs").Read(t.Context()) {
		must(t, err)
		if want := fmt.Sprint("record ", read); string(record.Body) != want {
			t.Fatalf("it reads %q, not %q", record.Body, want)
		}
		read++
	}
	if read != records {
		t.Errorf("it reads %d of %d records", read, records)
	}
	r.run(true, "", "resume", "gc", "--data", r.path("data"))
	r.awaitHealthy("data", "HEALTHY")
}
