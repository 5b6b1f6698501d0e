package directory

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/embeddedtest"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/mirror"
	"nova/prod/s2"
	"nova/prod/store"
	"nova/scenarios/internal/fleet"
)

// stoppedWithRecords leaves a stopped server in "data", with settled objects and slots.
func (r *rig) stoppedWithRecords() (*fleet.Process, *fleet.Load) {
	server := r.start(r.server("data", localDials))
	load := r.NewLoad(r.client(server), loadStreams)
	r.offer(load, 20)()
	await(r.t, "records are rewritten", func() bool { return r.files("data/objects/local/*/data/*/*/*/*") != nil })
	r.offer(load, 20)()
	server.Stop()
	return server, load
}

func flipBytes(file string) error {
	content, err := os.ReadFile(file)
	for i := range min(len(content), 4) {
		content[i] ^= 0xff
	}
	if err == nil {
		err = os.WriteFile(file, content, 0o600)
	}
	return err
}

func TestADamagedCopyIsFoundAndMended(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	_, load := r.stoppedWithRecords()
	verify := []string{"verify", "--data", r.path("copy")}
	r.run(true, "has everything", r.copyArgs("data", "copy")...)
	r.run(true, "all are intact", verify...)
	r.run(true, "all intact", "backup", "verify", "--data", r.path("copy"))
	r.run(false, "run nova verify --data "+r.path("copy"), "status", "--data", r.path("copy"))
	r.run(false, "leave out --report", append(verify, "--report")...)

	const slots = "chain/*/*/*"
	shorten := func(file string) error { return os.Truncate(file, 9) }
	rename := func(file string) error {
		text, err := os.ReadFile(file)
		must(t, err)
		return os.WriteFile(file, []byte(strings.Replace(string(text), `"name":"`, `"name":"x`, 1)), 0o600)
	}
	for _, c := range []struct {
		files string
		harm  func(file string) error
		says  string
	}{
		{slots, flipBytes, "is damaged"},
		{slots, shorten, "lacks all or part of 1 object"},
		{"data/*/*/*/*", flipBytes, "is damaged"},
		{"nova/part/*", os.Remove, "lacks all or part of 1 object"},
		{"nova/backup/*", flipBytes, "is damaged"},
		{"nova/copy/state/*", flipBytes, "the list of its objects"},
		{"nova/copy/state/*", os.Remove, "the list of its objects"},
		{"nova/cluster", rename, "nova/cluster, is missing or damaged"},
		{"nova/cluster", flipBytes, "nova/cluster, is missing or damaged"},
	} {
		must(t, c.harm(r.files("copy/objects/local/*/" + c.files)[0]))
		r.run(false, c.says, verify...)
		r.run(true, "has everything", r.copyArgs("data", "copy")...)
		r.run(true, "all are intact", verify...)
	}

	// A restore leaves a damaged copy a copy, and a run mends it without a nova verify.
	must(t, flipBytes(r.files("copy/objects/local/*/" + slots)[0]))
	r.refused(r.server("copy", localDials, "--restore"), "has 1 damaged object")
	r.run(false, "is damaged", verify...)
	r.run(true, "mended 1 damaged object", r.copyArgs("data", "copy")...)
	r.run(true, "has everything", r.copyArgs("data", "other")...)
	r.run(true, "has everything", r.copyArgs("data", "copy")...)
	r.readBack(load, r.start(r.server("copy", localDials, "--restore")))
	r.verify("copy")

	// That was a rehearsal, and the original goes on with its other copy.
	r.refusesCopy("copy", "other", "a rehearsal must copy to an empty place")
	tool(t, "cp", "-R", r.path("other"), r.path("inherited"))
	r.run(true, "has everything", r.copyArgs("data", "other")...)
	r.run(true, "has everything", r.copyArgs("copy", "inherited", "--accept-loss")...)
	r.run(true, "has everything", r.copyArgs("copy", "inherited")...)
}

func TestAnUnfitTargetIsRefusedAndReported(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	server := r.start(r.server("data"))
	must(t, of(texts(3)).make(t.Context(), r.client(server).Stream(client.DefaultBasin, "s")))
	for _, to := range []string{"backup:/srv/nova", "me@backup.example:nova", "s3:/copies", "~/nova"} {
		r.run(false, "would be a folder in the working directory", "backup", "copy", "--data", r.path("data"), "--to", to)
	}
	r.run(false, "is new, but holds a server or a copy", r.copyArgs("data", ".")...)
	must(t, os.Mkdir(r.path("mount"), 0o700))
	r.run(true, "has everything", r.copyArgs("data", "mount/nova")...)
	r.awaitHealthy("data", "in directory "+r.path("mount/nova")+",")

	must(t, os.Rename(r.path("mount/nova"), r.path("unmounted")))
	r.run(false, "has vanished", r.copyArgs("data", "mount/nova")...)
	if left := r.files("mount/*"); left != nil {
		t.Errorf("a refused run has written %s", left)
	}
	r.run(false, "which is the directory of a server or a copy", r.copyArgs("data", "unmounted/inner")...)
	r.run(true, "has everything", r.copyArgs("data", "other")...) // It ends only the failure of the target that never had a copy.
	r.run(false, "the last nova backup copy to directory "+r.path("mount/nova")+" failed", "status", "--data", r.path("data"))
	if failures, age := server.Metric("nova_backup_copy_failures"), server.Metric("nova_backup_copy_age_seconds"); failures != 1 || age <= 0 || age > 3600 {
		t.Errorf("the metrics have %v failures, and an age of %v s", failures, age)
	}

	r.run(true, "a new one is begun", r.copyArgs("data", "mount/nova", "--accept-loss")...)
	r.awaitHealthy("data", "in directory "+r.path("mount/nova")+",")
	must(t, os.RemoveAll(r.path("mount/nova")))
	must(t, os.Rename(r.path("unmounted"), r.path("mount/nova")))
	r.run(true, "is the right disk mounted?", r.copyArgs("data", "mount/nova")...)

	if memory, err := os.MkdirTemp("/dev/shm", "nova"); err == nil { // Only Linux has it.
		t.Cleanup(func() { must(t, os.RemoveAll(memory)) })
		r.run(true, "is in memory", "backup", "copy", "--data", r.path("data"), "--to", memory)
		r.awaitHealthy("data", "on a file system that goes with its machine")
	}
}

// This store answers a create over a delete marker as if the object existed.
func TestACopyInAVersionedBucket(t *testing.T) {
	tier.Processes(t)
	r := newRig(t)
	objects := embeddedtest.StartBlockingMarkers(t, "kept")
	run := func(succeeds bool, says string, args ...string) {
		t.Helper()
		command := exec.CommandContext(t.Context(), string(r.nova), append(args, "--s3", objects.URL)...)
		command.Env = []string{"AWS_EC2_METADATA_DISABLED=true", "AWS_ACCESS_KEY_ID=" + objects.AccessKey, "AWS_SECRET_ACCESS_KEY=" + objects.SecretKey}
		if out, err := command.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), says) {
			t.Fatalf("nova %s: %v, want %q:\n%s", args, err, says, out)
		}
	}
	r.stoppedWithRecords()
	copyTo, verify := []string{"backup", "copy", "--data", r.path("data"), "--to", "s3://kept/nova"}, []string{"verify", "--data", "s3://kept/nova"}
	run(false, "versioning is on", copyTo...)
	run(false, "it holds no copy", verify...)

	copyTo = append(copyTo, "--s3-allow-versioning")
	slot := r.files("data/objects/local/*/chain/*/*/*")[0]
	must(t, flipBytes(slot))
	run(true, "lacks what the source has lost", append(copyTo, "--accept-loss")...)
	run(false, "is damaged", verify...)
	must(t, flipBytes(slot))
	run(true, "mended 1 damaged object", copyTo...)
	run(true, "all are intact", verify...)

	key, err := filepath.Rel(r.path("data/objects/local"), slot)
	must(t, err)
	bucket, err := mirror.Connect(store.Config{URL: objects.URL, AccessKey: objects.AccessKey, SecretKey: objects.SecretKey, Prefix: "nova"}, "kept")
	must(t, err)
	defer bucket.Endpoint().Close()
	_, err = bucket.Delete(t.Context(), []string{key})
	must(t, err)
	run(false, "lacks all or part of 1 object", verify...)
	run(true, "copied 2 objects", copyTo...)
	run(true, "all are intact", verify...)
}

func TestACopyThatFillsItsDisk(t *testing.T) {
	tier.Soak(t)
	r := newDisk(t, 16, 2000)
	server := r.start(r.server("data", localDials))
	mib := client.Batch{Records: []client.Record{client.Bytes(bodies.Random(1<<20 - 100))}}
	fill := func(name string) {
		s := r.client(server).Stream(client.DefaultBasin, name)
		must(t, s.Create(t.Context(), s2.StreamConfig{}))
		for range 8 {
			_, err := s.Append(t.Context(), mib)
			must(t, err)
		}
		await(t, "the server has the stream once", func() bool {
			return tool(t, "find", r.path("data/objects/local"), "-path", "*/chain/*", "-size", "+100k") == "" && len(r.files("data/objects/local/*/data/*/*")) == 1
		})
	}
	fill("first")
	r.run(true, "has everything", r.copyArgs("data", "disk/nova")...)
	must(t, r.client(server).Stream(client.DefaultBasin, "first").Delete(t.Context()))
	fill("second")
	for range 2 {
		r.run(false, "is kept until the new one is whole, which alone takes", r.copyArgs("data", "disk/nova")...)
	}
	r.run(false, "is full: the run needs about", "status", "--data", r.path("data"))
	r.run(true, "all are intact", "verify", "--data", r.path("disk/nova"))
	must(t, os.RemoveAll(r.path("disk/nova")))
	r.run(true, "has everything", r.copyArgs("data", "disk/nova")...)
	r.awaitHealthy("data", "in directory "+r.path("disk/nova")+",")
}

func TestACopyByAnEarlierReleaseGoesOn(t *testing.T) {
	tier.Soak(t)
	r := newRig(t)
	current := r.nova
	r.nova = novabin.Release(t, novabin.Guard) // the first with nova backup copy
	server, load := r.stoppedWithRecords()
	r.run(true, "has everything", r.copyArgs("data", "copy")...)
	tool(t, "cp", "-R", r.path("copy"), r.path("untouched"))

	r.nova = current
	r.run(true, "all are intact", "verify", "--data", r.path("copy"))
	r.readBack(load, r.start(r.server("untouched", localDials, "--restore")))
	load.ReadFrom(r.client(r.start(server)))
	r.offer(load, 20)()
	r.run(true, "has everything", r.copyArgs("data", "copy")...)
	r.readBack(load, r.start(r.server("copy", localDials, "--restore")))
}
