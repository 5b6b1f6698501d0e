package directory

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

const diskIsFull = "the server's disk is too full"

// mountMemory mounts a small tmpfs at "disk".
func (r *rig) mountMemory(mib int64) {
	if os.Geteuid() != 0 {
		r.t.Skip("only root can mount a disk")
	}
	must(r.t, os.Mkdir(r.path("disk"), 0o700))
	tool(r.t, "mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%dm", mib), "tmpfs", r.path("disk"))
	r.t.Cleanup(func() { tool(r.t, "umount", r.path("disk")) })
}

// linkMetastore gives the metastore of "data" the small disk.
func (r *rig) linkMetastore() {
	must(r.t, errors.Join(os.Mkdir(r.path("disk/etcd"), 0o700), os.Mkdir(r.path("data"), 0o700)))
	must(r.t, os.Symlink(r.path("disk/etcd"), r.path("data/etcd")))
}

func (r *rig) freeBytes() int64 {
	var disk syscall.Statfs_t
	must(r.t, syscall.Statfs(r.path("disk"), &disk))
	return int64(disk.Bavail) * int64(os.Getpagesize())
}

// dataBytes is the length of the objects and of Pebble's tables.
func (r *rig) dataBytes() (bytes int64) {
	must(r.t, filepath.WalkDir(r.path("disk"), func(path string, entry fs.DirEntry, gone error) error {
		isData := strings.Contains(path, "/objects/local/") || strings.HasSuffix(path, ".sst")
		if gone == nil && isData && !entry.IsDir() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return nil
	}))
	return bytes
}

func createLongName(ctx context.Context, c *client.Client) error {
	var name strings.Builder
	for name.Len() < 480 {
		name.WriteString(rand.Text())
	}
	return c.Stream(client.DefaultBasin, name.String()).Create(ctx, s2.StreamConfig{})
}

func appendMegabyte(ctx context.Context, c *client.Client) error {
	_, err := c.Stream(client.DefaultBasin, "bulk").Append(ctx, client.Batch{Records: []client.Record{client.Bytes(bodies.Random(1_000_000))}})
	return err
}

type request func(context.Context, *client.Client) error

// untilRefused repeats a request in some clients, until each is told of the full disk. They may get no error but 429.
func (r *rig) untilRefused(server *fleet.Process, clients int, send request) {
	r.t.Helper()
	c, errs := r.Client(fleet.NoRetries, server), make([]error, clients)
	var sending sync.WaitGroup
	for i := range errs {
		sending.Go(func() {
			for {
				err := send(r.t.Context(), c)
				if err != nil && !s2.HasCode(err, s2.CodeRateLimited) {
					errs[i] = err
					return
				}
				if err != nil && strings.Contains(err.Error(), diskIsFull) {
					return
				}
			}
		})
	}
	sending.Wait()
	must(r.t, errors.Join(errs...))
}

func TestASmallDiskEndsInRefusals(t *testing.T) {
	tier.Soak(t)
	for name, c := range map[string]struct {
		mib            int64
		bucket, linked bool
		clients        int
		fill           request
	}{
		"256 MiB with a bucket":        {mib: 256, bucket: true, clients: 256, fill: createLongName},
		"64 MiB for the metastore":     {mib: 64, bucket: true, linked: true, clients: 256, fill: createLongName},
		"the same without a bucket":    {mib: 64, linked: true, clients: 256, fill: createLongName},
		"2 GiB of records":             {mib: 2048, clients: 4, fill: appendMegabyte},
		"2 GiB of streams' names only": {mib: 2048, clients: 256, fill: createLongName},
	} {
		t.Run(name, func(t *testing.T) {
			r, dir := newRig(t), onDisk
			r.mountMemory(c.mib)
			if c.linked {
				r.linkMetastore()
				dir = "data"
			}
			prepare := r.server
			if c.bucket {
				prepare = r.onBucket()
			}
			server := r.start(prepare(dir))
			load := r.NewLoad(r.client(server), loadStreams)
			r.offer(load, 20)()
			must(t, r.client(server).Stream(client.DefaultBasin, "bulk").Create(t.Context(), s2.StreamConfig{}))
			r.untilRefused(server, c.clients, c.fill)
			data := r.dataBytes()
			t.Logf("the refusals begin with %d MiB of data, and %d MiB free", data>>20, r.freeBytes()>>20)
			if data < c.mib<<20/4 {
				t.Error("that is less than a quarter of the disk")
			}
			await(t, "creations and appends are refused", func() bool {
				r.untilRefused(server, c.clients, c.fill) // A compaction may have made room.
				once := r.Client(fleet.NoRetries, server)
				return s2.HasCode(createLongName(t.Context(), once), s2.CodeRateLimited) &&
					s2.HasCode(appendMegabyte(t.Context(), once), s2.CodeRateLimited)
			})
			server.Kill()
			r.readBack(load, r.start(server))
		})
	}
}

func TestADiskThatIsTooSmallIsRefused(t *testing.T) {
	tier.Soak(t)
	withAndWithoutBucket(t, func(t *testing.T, r *rig, server serverOn) {
		r.mountMemory(32)
		r.refused(server(onDisk), "the disk of "+r.path(onDisk)+" is too small: it has 32 MiB")
		r.linkMetastore()
		r.refused(server("data"), "the disk of "+r.path("data/etcd")+" is too small: it has 32 MiB")
	})
}

// takeAll has another program fill the disk.
func (r *rig) takeAll() {
	_ = exec.Command("sh", "-c", `cat /dev/zero >>"$0"`, r.path("disk/other")).Run() // It ends with the error.
}

func (r *rig) giveBack(bytes int64) {
	other, err := os.Stat(r.path("disk/other"))
	must(r.t, err)
	must(r.t, os.Truncate(r.path("disk/other"), other.Size()-bytes))
}

func TestAnotherProgramFillsTheDisk(t *testing.T) {
	tier.Soak(t)
	withAndWithoutBucket(t, func(t *testing.T, r *rig, prepare serverOn) {
		mib, advice := int64(2048), "remove other files"
		if strings.HasSuffix(t.Name(), "with_a_bucket") {
			mib = 256
		}
		r.mountMemory(mib)
		server := r.start(prepare(onDisk))
		load := r.NewLoad(r.client(server), loadStreams)
		r.offer(load, 20)()

		r.takeAll()
		r.untilRefused(server, 1, func(ctx context.Context, c *client.Client) error {
			time.Sleep(100 * time.Millisecond)
			return createLongName(ctx, c)
		})
		r.awaitStatus(onDisk, advice)
		r.readBack(load, server)
		must(t, os.Remove(r.path("disk/other")))
		began := time.Now()
		r.offer(load, 1)()
		t.Log("appends resume after", time.Since(began))

		// Now it takes all that the server frees too, while the log has rows for the next start to write.
		for range 1000 {
			must(t, createLongName(t.Context(), r.client(server)))
		}
		load.ReadFrom(r.Client(fleet.NoRetries, server))
		stop := r.offer(load, 20)
		r.takeAll()
		server.Kill()
		stop()
		for r.takeAll(); server.Start(r.nova) == nil; r.takeAll() {
			server.Kill()
		}
		const step = 256 << 10
		starts := 0
		for free := r.freeBytes(); ; free = r.freeBytes() {
			err := server.Start(r.nova)
			if starts++; err == nil {
				break
			}
			if !strings.Contains(err.Error(), "no space left on device") || r.freeBytes() < free-step/8 || starts > 40 {
				t.Fatalf("start %d has left %d of %d bytes: %v", starts, r.freeBytes(), free, err)
			}
			r.giveBack(step)
		}
		t.Logf("start %d serves, with %d KiB free", starts, r.freeBytes()>>10)
		r.readBack(load, server)
		must(t, os.Remove(r.path("disk/other")))
		r.offer(load, 20)()
		r.readBack(load, server)
	})
}
