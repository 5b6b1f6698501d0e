package stores

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"nova/cmd/nova/demo"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/embedded"
)

// distant is a real S3 server behind a proxy. Its bucket is in use.
type distant struct {
	versioned      bool
	latency, ahead time.Duration // ahead is of the store's clock

	t        *testing.T
	url      string
	owner    *s3.Client // bypasses the proxy
	before   []string
	requests atomic.Int64
	denies   atomic.Pointer[func(*http.Request) bool]
}

func (d *distant) start(t *testing.T) {
	gateway, err := embedded.StartVersityProcess(t.Context(), embedded.ProcessConfig{Buckets: []string{bucket}, Versioned: d.versioned})
	must(t, err)
	t.Cleanup(func() { must(t, gateway.Stop()) })
	d.t, d.owner = t, gateway.S3.Client()
	for _, key := range []string{"photo", "team/photo", "team/photo", "team/nova-demo-other/key"} {
		_, err := d.owner.PutObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String(bucket), Key: &key, Body: strings.NewReader(key)})
		must(t, err)
	}
	d.beginUpload("team/film")
	d.before = d.contents()

	to, err := url.Parse(gateway.S3.URL)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(to)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	forward.ModifyResponse = func(answer *http.Response) error {
		answer.Header.Set("Date", d.now().UTC().Format(http.TimeFormat))
		time.Sleep(d.latency / 2)
		return nil
	}
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d.requests.Add(1)
		if changesSettings(r) {
			t.Errorf("the demo has sent %s %s", r.Method, r.URL)
		}
		time.Sleep(d.latency / 2)
		if denies := d.denies.Load(); d.hasExpired(r) || (denies != nil && (*denies)(r)) {
			w.Header().Set("Date", d.now().UTC().Format(http.TimeFormat))
			w.WriteHeader(http.StatusForbidden)
			_, _ = io.WriteString(w, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>")
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	d.url = proxy.URL
}

func (d *distant) now() time.Time { return time.Now().Add(d.ahead) }

// hasExpired judges a signature by the store's clock, which the gateway does not know.
func (d *distant) hasExpired(r *http.Request) bool {
	signed, err := time.Parse("20060102T150405Z", r.URL.Query().Get("X-Amz-Date"))
	seconds, _ := strconv.Atoi(r.URL.Query().Get("X-Amz-Expires"))
	return err == nil && d.now().After(signed.Add(time.Duration(seconds)*time.Second))
}

func changesSettings(r *http.Request) bool {
	isOfBucket := strings.Trim(r.URL.Path, "/") == bucket
	return isOfBucket && (r.Method == http.MethodPut || r.Method == http.MethodDelete)
}

func (d *distant) deny(which func(*http.Request) bool) { d.denies.Store(&which) }

func (d *distant) beginUpload(key string) {
	_, err := d.owner.CreateMultipartUpload(d.t.Context(), &s3.CreateMultipartUploadInput{Bucket: aws.String(bucket), Key: &key})
	must(d.t, err)
}

// contents describes every object, version, delete marker and unfinished upload of the bucket.
func (d *distant) contents() (all []string) {
	versions, err := d.owner.ListObjectVersions(d.t.Context(), &s3.ListObjectVersionsInput{Bucket: aws.String(bucket)})
	must(d.t, err)
	for _, v := range versions.Versions {
		all = append(all, fmt.Sprint(*v.Key, " version ", aws.ToString(v.VersionId), " ", *v.ETag, " ", v.LastModified))
	}
	for _, m := range versions.DeleteMarkers {
		all = append(all, *m.Key+" delete marker")
	}
	uploads, err := d.owner.ListMultipartUploads(d.t.Context(), &s3.ListMultipartUploadsInput{Bucket: aws.String(bucket)})
	must(d.t, err)
	for _, u := range uploads.Uploads {
		all = append(all, *u.Key+" upload "+*u.UploadId)
	}
	return slices.Sorted(slices.Values(all))
}

// mustBeAsBefore compares the bucket with its first contents. With a folder, that must have something, and is left out.
func (d *distant) mustBeAsBefore(exceptFolder string) {
	d.t.Helper()
	all := d.contents()
	others := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return exceptFolder != "" && strings.HasPrefix(key, exceptFolder) })
	if exceptFolder != "" && len(others) == len(all) {
		d.t.Errorf("nothing is left in %s", exceptFolder)
	}
	if diff := cmp.Diff(d.before, others); diff != "" || len(d.before) < 4 {
		d.t.Errorf("the bucket, which had %q, has changed:\n%s", d.before, diff)
	}
}

// command is a demo in the environment of a server that uses the bucket.
func (d *distant) command(flags ...string) *exec.Cmd {
	c := novabin.Current(d.t).Command(d.t, append([]string{"demo"}, flags...)...)
	c.Env = append(c.Env, "NOVA_BUCKET=s3://"+bucket+"/team", "NOVA_S3="+d.url, "NOVA_S3_ALLOW_VERSIONING=true", "TMPDIR="+d.t.TempDir())
	return c
}

const typedBucket = "--bucket=s3://" + bucket + "/team"

// begin starts a demo on the bucket, and returns its folder once that has slots.
func (d *distant) begin() (_ *novabin.Process, folder string) {
	p := novabin.Start(d.t, d.command(typedBucket))
	p.Await("Reading every record back")
	return p, p.Await(`the new folder s3://` + bucket + `/(\S+/),`)
}

func mustSay(t *testing.T, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("the output lacks %q:\n%s", text, output)
		}
	}
}

func TestDemoNeedsATypedBucketAndEmptiesItAfterCtrlC(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	d := &distant{versioned: true}
	d.start(t)
	local := novabin.Start(t, d.command())
	local.Await("Two auditors")
	_ = local.End(os.Interrupt) // It reports the interruption.
	if n := d.requests.Load(); n > 0 {
		t.Fatalf("with NOVA_BUCKET alone, the store got %d requests", n)
	}

	p, folder := d.begin()
	d.beginUpload(folder + "data/unfinished")
	if p.End(os.Interrupt) == nil {
		t.Error("an interrupted demo has succeeded")
	}
	mustSay(t, p.Output.String(), folder+" is removed.\n", "interrupted")
	d.mustBeAsBefore("")
}

func TestDemoOnADistantStore(t *testing.T) {
	tier.Soak(t)
	for says, d := range map[string]*distant{
		"ahead of": {latency: 200 * time.Millisecond, ahead: 2 * time.Second},
		"behind":   {latency: 200 * time.Millisecond, ahead: -2 * time.Second, versioned: true},
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			d.start(t)
			var progress strings.Builder
			c := d.command(typedBucket, "--json")
			c.Stderr = &progress
			out, err := c.Output()
			t.Logf("%d requests\n%s", d.requests.Load(), &progress)
			var r demo.Report
			if err != nil || json.Unmarshal(out, &r) != nil || !r.OK {
				t.Fatalf("%v\n%s", err, out)
			}
			for queue, duty := range r.Duties {
				if duty.Runs == 0 {
					t.Errorf("the duty %s had nothing to do", queue)
				}
			}
			if w := r.Work; w.SlotsTrimmed == 0 || w.ObjectsReaped == 0 || w.GCMoved == 0 || w.Retained == 0 {
				t.Errorf("a kind of work is missing: %+v", w)
			}
			mustSay(t, progress.String(), " s "+says+" this machine's", "will take about", "Not tried: a multipart upload by the auditor")
			d.mustBeAsBefore("")
		})
	}
}

func TestDemoNamesWhatItLeaves(t *testing.T) {
	tier.Soak(t)
	run := func(name string, d *distant, test func(*testing.T, *distant)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d.start(t)
			test(t, d)
		})
	}
	run("a kill", &distant{}, func(t *testing.T, d *distant) {
		p, folder := d.begin()
		p.Kill()
		mustSay(t, p.Output.String(), "aws s3 rm --recursive s3://"+bucket+"/"+folder+" --endpoint-url "+d.url)
		d.mustBeAsBefore(folder)
	})
	run("a closed terminal", &distant{}, func(t *testing.T, d *distant) {
		hangups := make(chan os.Signal, 1) // Under nohup, a child would otherwise ignore the signal, as this process does.
		signal.Notify(hangups, syscall.SIGHUP)
		c := d.command(typedBucket)
		progress, err := c.StderrPipe()
		if err != nil || c.Start() != nil {
			t.Fatal("the demo does not start", err)
		}
		signal.Stop(hangups)
		began := false
		for lines := bufio.NewScanner(progress); !began && lines.Scan(); {
			began = strings.Contains(lines.Text(), "Two auditors")
		}
		if err := errors.Join(progress.Close(), c.Process.Signal(syscall.SIGHUP)); err != nil || !began || c.Wait() == nil {
			t.Errorf("the demo has begun: %v, %v; want it to begin, and then to fail", began, err)
		}
		d.mustBeAsBefore("")
	})
	run("no permission to delete", &distant{}, func(t *testing.T, d *distant) {
		p, folder := d.begin()
		d.deny(func(r *http.Request) bool { return r.Method == http.MethodDelete || r.URL.Query().Has("delete") })
		_ = p.End(os.Interrupt) // It reports the interruption.
		mustSay(t, p.Output.String(), "FAILED: the demo's objects or unfinished uploads may be left in s3://"+bucket+"/"+folder)
		d.mustBeAsBefore(folder)
	})
	run("no permission for versions", &distant{versioned: true}, func(t *testing.T, d *distant) {
		d.deny(func(r *http.Request) bool { return r.URL.Query().Has("versionId") })
		p, folder := d.begin()
		_ = p.End(os.Interrupt) // It reports the interruption.
		mustSay(t, p.Output.String(), "Old versions and delete markers may be left in s3://"+bucket+"/"+folder)
		d.mustBeAsBefore(folder)
	})
	run("a failure", &distant{}, func(t *testing.T, d *distant) {
		d.deny(func(r *http.Request) bool {
			return r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/probe/")
		})
		out, err := d.command(typedBucket).CombinedOutput()
		if err == nil {
			t.Error("the demo has succeeded")
		}
		mustSay(t, string(out), "permission to write", " is removed.\n")
		d.mustBeAsBefore("")
	})
	run("a wrong clock", &distant{ahead: time.Minute}, func(t *testing.T, d *distant) {
		out, _ := d.command(typedBucket).CombinedOutput()
		mustSay(t, string(out), "Nova allows 30 s: synchronize both")
		d.mustBeAsBefore("")
	})
}
