package stores

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/internal/testkit/tier"
	"nova/prod/embedded"
	"nova/prod/store"
)

// Debian's Ceph accepts any CRC-32C, and ignores If-None-Match when it completes an upload.
func TestCeph(t *testing.T) {
	tier.Soak(t)
	exercise(t, startCeph(t))
}

const cephCluster, cephDisk = "5f0e7d0c-8a4b-4c55-9d53-0a1b2c3d4e5f", "1c7b1f9e-3d2a-4e60-8b17-6f5e4d3c2b1a"

// cephConfig is for one monitor, one disk and one gateway, without authentication between them.
const cephConfig = `[global]
fsid = ` + cephCluster + `
mon host = v2:127.0.0.1:MONITOR
public addr = 127.0.0.1
cluster addr = 127.0.0.1
auth cluster required = none
auth service required = none
auth client required = none
ms mon client mode = crc
run dir = DIR
crash dir = DIR
admin socket =
log file = DIR/$name.log
mon cluster log file = DIR/cluster.log
plugin dir = LIB/ceph
erasure code dir = LIB/ceph/erasure-code
osd class dir = LIB/rados-classes
osd pool default size = 1
osd pool default min size = 1
osd pool default pg num = 4
osd pool default pgp num = 4
osd crush chooseleaf type = 0
mon allow pool size one = true
mon data avail crit = 1
mon data = DIR/mon
osd data = DIR/osd
osd objectstore = bluestore
osd memory target = 1073741824
bluestore block create = true
bluestore block size = 5368709120
rgw data = DIR/rgw
rgw frontends = beast endpoint=127.0.0.1:GATEWAY
rgw thread pool size = 32
`

// registerDisk is "ceph osd new". That command needs Python modules, which are not unpacked where it looks.
const registerDisk = `
import ctypes, sys
rados, cluster = ctypes.CDLL("librados.so.2"), ctypes.c_void_p()
rados.rados_create(ctypes.byref(cluster), None)
rados.rados_conf_read_file(cluster, None)
command = (ctypes.c_char_p * 1)(b'{"prefix": "osd new", "uuid": "` + cephDisk + `"}')
failed = rados.rados_connect(cluster) or rados.rados_mon_command(cluster, command, ctypes.c_size_t(1), b"", ctypes.c_size_t(0), None, None, None, None)
rados.rados_shutdown(cluster)
sys.exit(failed)
`

func startCeph(t *testing.T) server {
	root, dir, monitor, gateway := installed(t, "ceph"), t.TempDir(), freePort(t), freePort(t)
	plugins, err := filepath.Glob(root + "/usr/lib/*/rados-classes")
	if len(plugins) != 1 {
		t.Fatalf("%s has no Ceph (%v): run .ci/emulators ceph on a machine where it is not installed", root, err)
	}
	lib, config := filepath.Dir(plugins[0]), filepath.Join(dir, "ceph.conf")
	must(t, os.WriteFile(config, []byte(strings.NewReplacer("DIR", dir, "LIB", lib, "MONITOR", monitor, "GATEWAY", gateway).Replace(cephConfig)), 0o600))
	must(t, os.Mkdir(filepath.Join(dir, "osd"), 0o700))
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command("env", args...)
		cmd.Env = append(os.Environ(), "CEPH_CONF="+config, "PATH="+root+"/usr/bin:"+os.Getenv("PATH"),
			"LD_LIBRARY_PATH="+lib+":"+lib+"/ceph:"+root+"/usr/lib:"+root+"/lib/"+filepath.Base(lib))
		return cmd
	}
	run := func(args ...string) {
		if out, err := command(args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args[0], err, out)
		}
	}
	e := embedded.Endpoint{URL: "http://127.0.0.1:" + gateway, Region: "us-east-1", AccessKey: "nova", SecretKey: "not-a-secret"}
	run("monmaptool", "--create", "--addv", "a", "[v2:127.0.0.1:"+monitor+"]", "--fsid", cephCluster, dir+"/monmap")
	run("ceph-mon", "--mkfs", "-i", "a", "--monmap", dir+"/monmap")
	launch(t, command("ceph-mon", "-f", "-i", "a"))
	run("python3", "-c", registerDisk)
	run("ceph-osd", "-i", "0", "--mkfs", "--osd-uuid", cephDisk)
	launch(t, command("ceph-osd", "-f", "-i", "0"))
	run("radosgw-admin", "user", "create", "--uid", "nova", "--display-name", "nova", "--access-key", e.AccessKey, "--secret", e.SecretKey)
	launch(t, command("radosgw", "-f", "-n", "client.rgw"))
	await(t, "the bucket is created", func() bool {
		_, err := e.Client().CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: new(bucket)})
		return err == nil
	})
	return server{
		scheme: "s3", flags: []string{"--s3", e.URL}, env: []string{"AWS_ACCESS_KEY_ID=" + e.AccessKey, "AWS_SECRET_ACCESS_KEY=" + e.SecretKey},
		config: store.Config{URL: e.URL, AccessKey: e.AccessKey, SecretKey: e.SecretKey}, logs: "each object is sent in one request",
	}
}
