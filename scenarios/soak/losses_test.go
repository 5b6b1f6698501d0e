package soak

import (
	"encoding/json"
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var harmFor = flag.Duration("harm-for", 45*time.Second, "how long objects are harmed before and after the outage of a bucket")

// harmed is a fleet on two buckets that lose and change objects.
type harmed struct {
	*disaster
	flags    []string
	root     string       // has a folder for each bucket
	lastCopy map[int]bool // appends whose record was harmed where no other replica had it
	harms    int
}

var harmedBuckets = []string{"nova-standard", "second"}

func (h *harmed) files(patterns ...string) (all []string) {
	for _, bucket := range harmedBuckets {
		for _, pattern := range patterns {
			found, err := filepath.Glob(filepath.Join(h.root, bucket, "*", pattern))
			h.must(err)
			all = append(all, found...)
		}
	}
	return all
}

// intactIn returns the appends whose chunks in an object match the checksums of its footer.
func intactIn(content []byte) map[int]bool {
	intact := map[int]bool{}
	tail, err := format.ParseTail(string(content), int64(len(content)))
	if err != nil {
		return intact
	}
	for _, c := range tail.Footer.Chunks() {
		if chunk := content[c.Off : c.Off+c.Len]; format.CRC(chunk) == c.CRC {
			for _, n := range fleet.AppendsIn(chunk) {
				intact[n] = true
			}
		}
	}
	return intact
}

func intactInFile(file string) map[int]bool {
	content, _ := os.ReadFile(file) // What is gone holds nothing.
	return intactIn(content)
}

func (h *harmed) isAbsorbed(key string) bool {
	star, epoch, slot, err := keys.ParseSlot(key)
	h.must(err)
	row, err := h.Etcd.Get(h.t.Context(), "nova/"+keys.ChainHead(star, epoch))
	h.must(err)
	if len(row.Kvs) == 0 {
		return true
	}
	head, err := format.DecodeChainHead(string(row.Kvs[0].Value))
	h.must(err)
	return slot < head.Checkpoint
}

// harm removes a random object, or changes one of its bytes. It spares the last replica of a slot
// that is not absorbed, and near an outage every replica of it: docs/internals/simulator.md#the-invariants has these limits.
func (h *harmed) harm(nearOutage bool) {
	files := h.files([]string{"chain/*/*/*", "data/*/*/*/*"}[rand.N(2)])
	if len(files) == 0 {
		return
	}
	file := files[rand.N(len(files))]
	content, err := os.ReadFile(file)
	if err != nil {
		return // An auditor was quicker.
	}
	path := strings.SplitN(strings.TrimPrefix(file, h.root+"/"), "/", 3) // bucket, cluster and key
	twin := intactInFile(filepath.Join(h.root, harmedBuckets[1-slices.Index(harmedBuckets, path[0])], path[1], path[2]))
	before, after := intactIn(content), map[int]bool{}
	if strings.HasPrefix(path[2], "chain/") && (nearOutage || !maps.Equal(before, twin)) && !h.isAbsorbed(path[2]) {
		return
	}
	if rand.N(2) == 0 {
		err = os.Remove(file)
	} else if f, gone := os.OpenFile(file, os.O_WRONLY, 0); gone == nil {
		at := rand.N(len(content))
		content[at] ^= 1 << rand.N(8)
		_, err = f.WriteAt(content[at:at+1], int64(at))
		h.must(f.Close())
		after = intactIn(content)
	}
	if err != nil && !os.IsNotExist(err) {
		h.t.Fatal(err)
	}
	h.harms++
	for n := range before {
		h.lastCopy[n] = h.lastCopy[n] || !after[n] && !twin[n]
	}
}

// suffer harms an object every two seconds, and kills a process every ten.
func (h *harmed) suffer(length time.Duration, nearOutage bool) {
	for i, end := 1, time.Now().Add(length); time.Now().Before(end); i++ {
		time.Sleep(2 * time.Second)
		h.harm(nearOutage)
		if p := h.processes[rand.N(len(h.processes))]; i%5 == 0 {
			p.Kill()
			h.must(p.Start(h.nova))
		}
	}
}

// slotsOfNoHeldBatch returns the slots with records whose batch does not wait for a missing slot.
func (h *harmed) slotsOfNoHeldBatch() (slots []string) {
	markers, err := h.Etcd.Get(h.t.Context(), "nova/due/denorm/", clientv3.WithPrefix())
	h.must(err)
	held := map[string]bool{}
	for _, row := range markers.Kvs {
		due, err := keys.ParseDue(strings.TrimPrefix(string(row.Key), "nova/"))
		h.must(err)
		marker, err := format.DecodeBatchMarker(string(row.Value))
		h.must(err)
		for _, s := range marker.Slots {
			held[keys.Slot(due.Star, due.Epoch, s.Slot)] = marker.Missing != 0
		}
	}
	for _, file := range h.files("chain/*/*/*") {
		if key := file[strings.LastIndex(file, "/chain/")+1:]; !held[key] && len(intactInFile(file)) > 0 {
			slots = append(slots, key)
		}
	}
	return slots
}

// listed returns the records that nova lost ls lists.
func (h *harmed) listed() map[fleet.Place]*admin.MissingRange {
	var ranges []admin.MissingRange
	h.must(json.Unmarshal([]byte(h.run(true, "", append([]string{"lost", "ls", "--json"}, h.flags...)...)), &ranges))
	places := map[fleet.Place]*admin.MissingRange{}
	for _, m := range ranges {
		for seq := m.First; seq <= m.Last && m.Stream != ""; seq++ {
			places[fleet.Place{Stream: m.Name, SeqNum: seq}] = &m
		}
	}
	return places
}

// Two stars and two auditors are under load while objects vanish or change, processes are killed, and
// a bucket is away for a minute.
func TestStoresLoseThingsUnderLoad(t *testing.T) {
	tier.Soak(t)
	nova, flags := novabin.Current(t), []string{localDials, "--standard-bucket=" + strings.Join(harmedBuckets, ",")}
	f := fleet.Start(t, nova, fleet.Config{InitFlags: flags, Buckets: harmedBuckets[1:]})
	h := &harmed{disaster: &disaster{Fleet: f, t: t, nova: nova}, flags: flags, root: f.BucketsDir(), lastCopy: map[int]bool{}}
	h.processes = []*fleet.Process{f.Star(nova, "star-a", flags...), f.Star(nova, "star-b", flags...), f.Auditor(nova, "auditor-a", flags...), f.Auditor(nova, "auditor-b", flags...)}
	load := f.NewLoad(f.Client(time.Minute, h.processes[:2]...), 30)
	stop := load.Offer(15)

	h.suffer(*harmFor, false)
	h.suffer(15*time.Second, true)
	away, before := harmedBuckets[rand.N(2)], load.Stats()
	t.Logf("%s goes away after %s", away, before)
	bringBack := f.CutOff(away)
	h.suffer(time.Minute, true)
	await(t, "appends go on with one bucket", func() bool { return load.StatsSince(before).Acked >= 15*30 })
	bringBack()
	h.suffer(15*time.Second, true)
	h.suffer(*harmFor, false)
	stop()

	var left []string
	await(t, "rewritten slots and replaced objects have gone", func() bool {
		earlier := left
		time.Sleep(15 * time.Second)
		left = h.files("chain/*/*/*", "data/*/*/*/*")
		return slices.Equal(earlier, left)
	})
	intact := map[int]bool{}
	for _, file := range left {
		maps.Copy(intact, intactInFile(file))
	}
	if slots := h.slotsOfNoHeldBatch(); len(slots) > 0 {
		t.Errorf("deletion has stopped, and has left %v", slots)
	}
	out, _ := f.Run(nova, append([]string{"verify", "--report"}, flags...)...) // It exits with 1 if it finds damage.
	h.run(true, "", "pause", "all", "--for=10m", "--reason=rebuild")
	rebuilt, err := f.Run(nova, append([]string{"bucket", "repair", "--rebuild", "--drop-damaged"}, flags...)...)
	if t.Log(rebuilt); !strings.Contains(rebuilt, "rebuilt") || (err == nil) != (strings.Contains(rebuilt, "; 0 stay") && !strings.Contains(rebuilt, "other damage too")) {
		t.Fatalf("the repair: %v", err)
	}
	h.run(true, "", "resume", "all")
	listed := h.listed()
	for _, star := range h.processes[:2] { // They remember recent records.
		star.Restart(nova)
	}
	reader := f.Client(fleet.NoRetries, h.processes[0])
	unread, err := load.ReadAround(reader)
	h.must(err)
	t.Logf("%s; %d objects harmed, %d records unread, %d listed", load.Stats(), h.harms, len(unread), len(listed))
	for place, u := range unread {
		if listed[place] == nil || u.Append > 0 && (intact[u.Append] || !h.lastCopy[u.Append]) {
			t.Fatalf("%+v is not read: %v; listed: %+v; an intact copy exists: %v; its last copy was harmed: %v\n%s", place, u.Err, listed[place], intact[u.Append], h.lastCopy[u.Append], out)
		}
	}
	if len(listed) != len(unread) || len(listed) == 0 {
		t.Fatalf("nova lost ls lists %d records, and %d cannot be read\n%s", len(listed), len(unread), out)
	}

	h.run(true, "given up", append([]string{"lost", "accept", "--all"}, flags...)...)
	await(t, "all losses are accepted", func() bool { return len(h.listed()) == 0 })
	unread, err = load.ReadAround(reader)
	h.must(err)
	for place, u := range unread {
		if listed[place] == nil || !s2.HasCode(u.Err, s2.CodeLost) {
			t.Fatalf("after the acceptance, %+v gets %v; listed before: %+v", place, u.Err, listed[place])
		}
	}
	h.run(true, "every invariant holds", append([]string{"verify"}, flags...)...)
}
