package directory

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const onDisk = "disk/data"

// newDisk mounts a small ext4 at "disk".
func newDisk(t *testing.T, mib, inodes int) *rig {
	if os.Geteuid() != 0 {
		t.Skip("only root can mount a disk")
	}
	r := newRig(t)
	tool(t, "mkfs.ext4", "-q", "-m", "0", "-N", fmt.Sprint(inodes), "-E", "lazy_itable_init=0", r.path("image"), fmt.Sprint(mib, "M"))
	must(t, os.Mkdir(r.path("disk"), 0o700))
	r.mount()
	t.Cleanup(func() { tool(t, "umount", r.path("disk")) })
	return r
}

// mount leaves it to syncs to commit the journal.
func (r *rig) mount() { tool(r.t, "mount", "-o", "loop,commit=600", r.path("image"), r.path("disk")) }

// cutPower leaves the disk with only what has reached its image.
func (r *rig) cutPower() {
	tool(r.t, "cp", "--sparse=always", r.path("image"), r.path("cut"))
	tool(r.t, "umount", r.path("disk"))
	must(r.t, os.Rename(r.path("cut"), r.path("image")))
	r.mount()
}

// A cut just after the last answer finds a missing sync, which under load the next one would hide.
func TestPowerCuts(t *testing.T) {
	tier.Soak(t)
	r := newDisk(t, 1536, 50_000)
	server := r.start(r.server(onDisk, localDials))
	load := r.NewLoad(r.client(server), loadStreams)
	for cut := range 10 {
		load.ReadFrom(r.Client(fleet.NoRetries, server))
		stop := r.offer(load, 100+rand.N(800))
		if cut%2 == 0 {
			stop()
		}
		server.Kill()
		stop()
		must(t, os.WriteFile(r.path("disk/unsynced"), []byte("x"), 0o600))
		r.cutPower()
		if kept, _ := os.ReadFile(r.path("disk/unsynced")); len(kept) > 0 {
			t.Fatal("the cut has kept a file that was not synced")
		}
		r.readBack(load, r.start(server))
		r.verify(onDisk)
	}
	t.Log(load.Stats())
}

// fill has another program take all that is left, in files of a size.
func (r *rig) fill(bytes int) {
	content := make([]byte, bytes)
	for i := 0; ; i++ {
		if err := os.WriteFile(r.path(fmt.Sprint("disk/other-", i)), content, 0o600); errors.Is(err, syscall.ENOSPC) {
			return
		} else {
			must(r.t, err)
		}
	}
}

func TestAFullDiskRecovers(t *testing.T) {
	tier.Soak(t)
	for name, c := range map[string]struct {
		inodes, recordBytes int
		expires, byAnother  bool
	}{
		"bytes, by deletion":        {inodes: 50_000, recordBytes: 1_000_000},
		"bytes, by expiry":          {inodes: 50_000, recordBytes: 1_000_000, expires: true},
		"inodes, by deletion":       {inodes: 4200, recordBytes: 1},
		"bytes of another program":  {inodes: 50_000, recordBytes: 1_000_000, byAnother: true},
		"inodes of another program": {inodes: 4200, byAnother: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newDisk(t, 1000, c.inodes)
			server := r.start(r.server(onDisk, localDials))
			load := r.NewLoad(r.client(server), loadStreams)
			r.offer(load, 20)()
			streams := r.appendUntilFull(server, c.recordBytes)
			if c.byAnother {
				server.Kill()
				r.fill(c.recordBytes)
				r.start(server)
			}
			r.awaitStatus(onDisk, "too full for appends")
			r.readBack(load, server)

			for _, name := range streams {
				s := r.client(server).Stream(client.DefaultBasin, name)
				if c.expires {
					_, err := s.Configure(t.Context(), s2.StreamPatch{RetentionPolicy: s2.To(s2.RetentionPolicy{AgeSecs: 1})})
					must(t, err)
				} else {
					must(t, s.Delete(t.Context()))
				}
			}
			await(t, "the objects are deleted", func() bool { return len(r.files(onDisk+"/objects/local/*/data/*/*")) <= loadStreams })
			for _, file := range r.files("disk/other-*") { // They are in the reserve.
				must(t, os.Remove(file))
			}
			r.offer(load, 20)()
			r.readBack(load, server)
			r.verify(onDisk)
			r.awaitStatus(onDisk, "HEALTHY")
		})
	}
}

// appendUntilFull makes streams of one record, until that is refused although their slots are deleted.
func (r *rig) appendUntilFull(server *fleet.Process, recordBytes int) (streams []string) {
	c, ctx := r.Client(fleet.NoRetries, server), r.t.Context()
	for lastTaken := time.Now(); time.Since(lastTaken) < 30*time.Second; {
		name := fmt.Sprint("filling/", len(streams))
		s := c.Stream(client.DefaultBasin, name)
		err := s.Create(ctx, s2.StreamConfig{})
		if err == nil {
			streams, lastTaken = append(streams, name), time.Now()
		} else if s2.HasCode(err, s2.CodeRateLimited) {
			s = c.Stream(client.DefaultBasin, streams[0])
		} else {
			r.t.Fatal(err)
		}
		if _, err = s.Append(ctx, client.Batch{Records: []client.Record{client.Bytes(bodies.Random(recordBytes))}}); err == nil {
			lastTaken = time.Now()
			continue
		}
		if !s2.HasCode(err, s2.CodeRateLimited) || !strings.Contains(err.Error(), "delete streams") && !strings.Contains(err.Error(), ": wait. ") {
			r.t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
	return streams
}

// With short timings, more slots pass than the disk has inodes.
func TestSlotsPassThroughASmallDisk(t *testing.T) {
	tier.Soak(t)
	const inodes = 12_000
	r := newDisk(t, 1536, inodes)
	server := r.start(r.server(onDisk, localDials, "--slot-puts-per-second", "100"))
	quiet := r.client(server).Stream(client.DefaultBasin, "quiet")
	must(t, quiet.Create(t.Context(), s2.StreamConfig{}))
	_, err := quiet.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("once")}})
	must(t, err)
	load := r.NewLoad(r.client(server), loadStreams)
	load.ReadFrom(r.Client(fleet.NoRetries, server))
	stop, seen := load.Offer(150), map[string]bool{}
	for len(seen) <= inodes {
		time.Sleep(3 * time.Second)
		for _, slot := range r.files(onDisk + "/objects/local/*/chain/*/*/*") {
			seen[slot] = true
		}
		if len(load.Stats().Failed) > 0 {
			t.Fatalf("after %d slots: %v", len(seen), load.Stats())
		}
	}
	stop()
	r.readBack(load, server)
	must(t, quiet.Delete(t.Context()))
	await(t, "slots and the deleted stream are gone", func() bool {
		return len(r.files(onDisk+"/objects/local/*/chain/*/*/*")) < 10 && len(r.files(onDisk+"/objects/local/*/data/*/*")) == loadStreams
	})
	r.verify(onDisk)
	server.Stop()
	if left := tool(t, "find", r.path(onDisk+"/objects"), "-path", "*/.tmp/*", "-o", "-path", "*/local/*", "-type", "d", "-empty"); left != "" {
		t.Errorf("temporary files or empty folders remain:\n%s", left)
	}
}
