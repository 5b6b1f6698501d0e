package releases

import (
	"errors"
	"os"
	"strings"
	"testing"

	"nova/cmd/internal/upgrade"
	"nova/cmd/nova/demo"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/meta/etcd"
	"nova/prod/status"
)

func (f *fixture) checkStatus(want string) {
	f.t.Helper()
	status := status.StatusOf(f.t.Context(), status.Config{Meta: status.Connected(etcd.Database{Client: f.stack.Client(), Prefix: demo.Prefix}), Dials: f.config.Dials, NoS3: status.ErrNotWanted})
	var out strings.Builder
	must(f.t, status.Print(&out))
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		f.t.Errorf("the status lacks %q:\n%s", want, out.String())
	}
}

func TestTheSwitch(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release1)
	fails := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("%v, want %q", err, want)
		}
	}
	register := func() { f.put(keys.Star("old"), format.Star{Process: "old-abcdefghij"}.Encode()) }
	stop := func() {
		_, err := f.stack.Client().Delete(t.Context(), demo.Prefix+keys.Star("old"))
		must(t, err)
	}
	refusesToServe := func(want string) {
		t.Helper()
		_, err := cluster.Open(t.Context(), f.config)
		fails(err, want+", and this release serves only")
		f.checkStatus(want + ", which this release does not serve")
	}
	marks := objects(t, f.dir, func(key string) bool { return strings.HasSuffix(key, "/nova/cluster") })

	without := f.config // The flags leave the express bucket out, and it is not the cluster's.
	without.Buckets[1] = without.Buckets[0]
	must(t, os.Rename(marks[0], marks[0]+"-"))
	fails(upgrade.Run(t.Context(), without, f.options()), "nova-express")
	must(t, os.Rename(marks[0]+"-", marks[0]))
	register()
	fails(f.upgrade(), "server old")
	refusesToServe("format 1")

	stop()
	racing := f.options()
	racing.Report = func(step string) {
		if step == "mark the buckets" {
			register()
		}
	}
	fails(upgrade.Run(t.Context(), f.config, racing), "server old")
	refusesToServe("an unfinished upgrade to format " + format.Newest().String())

	stop()
	must(t, errors.Join(f.upgrade(), f.upgrade()))
	f.checkStatus("format 4 backups")
	for _, file := range marks {
		if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), `"local (format 4: upgrade nova)"`) {
			t.Errorf("%s: %s, %v", file, text, err)
		}
	}

	running, _ := f.open()
	later := running.Identity()
	later.Upgrade.To++
	f.put(keys.ClusterKey, later.Encode())
	if _, err := cluster.Open(t.Context(), f.config); !errors.Is(err, cluster.ErrUnknownFormat) || !errors.Is(running.WatchFormat(), cluster.ErrUnknownFormat) {
		t.Errorf("on a later format: %v", err)
	}
}
