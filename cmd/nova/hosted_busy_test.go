package main

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/store"
)

// Requests of one kind differ only in numbers and random names. Those of probes fail only for one command.
func TestCommandsSurviveA503ToEachKindOfRequest(t *testing.T) {
	tier.Computing(t)
	failEachRequest(t, false, slowDown)
}

func TestCommandsSurviveA503ToEachRequest(t *testing.T) {
	tier.Soak(t)
	failEachRequest(t, true, slowDown)
}

func slowDown(w http.ResponseWriter) {
	http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
}

func running(line string) func(*simulated) error {
	return func(c *simulated) error {
		if out, succeeded := c.nova(c.Context(), line); !succeeded {
			return errors.New(out)
		}
		return nil
	}
}

// storeCommands returns the commands that use the buckets. Each can be repeated.
func storeCommands() map[string]func(*simulated) error {
	all := map[string]func(*simulated) error{
		"serve --take-over": (*simulated).takeOver, "stream recover": (*simulated).recoverLogs,
		"backup copy": (*simulated).copyToSecond, "bucket check": (*simulated).checkBucket,
		"star": func(c *simulated) error {
			c.star.stop()
			return c.star.tryStart()
		},
		"init": func(c *simulated) error {
			c.star.kill()
			c.loseMetastore()
			c.s3.Prefix = store.NewID()[:16]
			return running("init --name new")(c)
		},
		"upgrade": func(c *simulated) error {
			c.star.kill()
			c.returnToFormat3()
			return running("upgrade")(c)
		},
		"bucket repair-identity": func(c *simulated) error {
			c.star.kill()
			c.remove(homeBucket + "/nova/cluster")
			return running("bucket repair-identity --from-backup " + homeBucket)(c)
		},
	}
	for _, line := range []string{"restore", "restore --dry-run"} {
		all[line] = func(c *simulated) error {
			c.star.kill()
			c.loseMetastore()
			return running(line + oneBucket)(c)
		}
	}
	for _, line := range []string{
		"status", "verify", "why nova-default/logs@1", "backup ls", "backup now", "backup verify", "bucket ls", "bucket repair",
		"incident ls", "reclaim",
	} {
		all[line] = running(line)
	}
	return all
}

// returnToFormat3 gives the cluster the marks of release 0.13, so that nova upgrade has work to do.
func (c *simulated) returnToFormat3() {
	m, err := format.DecodeMembership(c.rows(keys.ClusterKey)[0].Val)
	c.must(err)
	m.Upgrade.To = format.Format3
	c.write(core.Put(keys.ClusterKey, m.Encode()))
	const mark = homeBucket + "/nova/cluster"
	c.put(mark, strings.Replace(c.content(mark), format.Newest().Notice(), format.Format3.Notice(), 1))
}

// finalCommands returns those that need a new cluster each time, with what prepares it.
func finalCommands() map[string]func(*simulated) {
	return map[string]func(*simulated){
		"bucket retire --accept-loss " + homeBucket: func(c *simulated) {
			auditor := c.start("auditor")
			c.star.stop()
			c.awaitRewrite()
			auditor.stop()
			c.takeAway(homeBucket)
		},
		"node decommission --wait --star star": func(c *simulated) {
			c.start("auditor")
			c.star.stop()
		},
	}
}

// failEachRequest repeats each command, and fails another of its requests each time, until none is left.
func failEachRequest(t *testing.T, every bool, fail func(http.ResponseWriter)) {
	for name, command := range storeCommands() {
		t.Run(name, func(t *testing.T) {
			simulate(t, oneBucket, func(c *simulated) {
				c.add("logs", 2)
				time.Sleep(6 * time.Second) // The star absorbs them.
				if name == "status" {
					c.start("auditor")
					c.awaitStatus("(?m)^HEALTHY")
				}
				b := &busyOnce{fail: fail, every: every, probes: name == "star", failed: map[string]int{}}
				for more := true; more; {
					more = b.run(c, command)
				}
			})
		})
	}
}

func TestFinalCommandsSurviveA503ToEachKindOfRequest(t *testing.T) {
	tier.Soak(t)
	for line, prepare := range finalCommands() {
		b := &busyOnce{fail: slowDown, failed: map[string]int{}}
		for more := true; more && !t.Failed(); {
			more = false
			t.Run(line, func(t *testing.T) { // It waits for the parallel test within.
				t.Run("", func(t *testing.T) {
					simulate(t, localDials+bothBuckets, func(c *simulated) {
						c.add("logs", 2)
						prepare(c)
						more = b.run(c, running(line))
					})
				})
			})
		}
	}
}

// commandsKey tells a command's requests from those of the running processes.
const commandsKey = "commands"

// busyOnce fails the first request of a run that no earlier run has had fail.
type busyOnce struct {
	fail   func(http.ResponseWriter)
	every  bool // otherwise only the first request of each kind fails
	probes bool // that includes the requests of probes and conformance cases

	mu                  sync.Mutex
	first, sent, failed map[string]int // by kind: the requests of the first run, of this one, and those that have failed
	hit                 string
}

// run runs a command, and reports whether one of its requests has failed.
func (b *busyOnce) run(c *simulated, command func(*simulated) error) bool {
	c.s3.AccessKey = commandsKey
	c.quirk.Store(new(quirk(b.answer)))
	b.arm()
	err := command(c)
	b.mu.Lock()
	defer b.mu.Unlock()
	if err != nil {
		c.Errorf("after a failure of %s: %v", b.hit, err)
	} else if len(b.failed) == 0 {
		c.Error("the command sends no request")
	}
	return b.hit != ""
}

func (b *busyOnce) arm() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.first == nil {
		b.first = b.sent
	}
	b.sent, b.hit = map[string]int{}, ""
}

var (
	varying = regexp.MustCompile(`probe/.*|/c\d\d-.*|[0-9A-Za-z]{16,}|[0-9a-f]{8}|\d+`)
	ofProbe = regexp.MustCompile(`probe|c\d\d-\d(/|%2F)|\?(versioning|lifecycle)`)
)

func (b *busyOnce) answer(w http.ResponseWriter, r *http.Request) bool {
	if !b.every && !b.probes && ofProbe.MatchString(r.URL.String()) {
		return false
	}
	query := r.URL.Query()
	kind := r.Method + " " + varying.ReplaceAllString(r.URL.Path+"/"+query.Get("prefix"), "*")
	for _, about := range []string{"list-type", "uploads", "uploadId", "delete", "versioning", "lifecycle"} {
		if query.Has(about) {
			kind += " " + about
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sent == nil || !strings.Contains(r.Header.Get("Authorization")+query.Get("X-Amz-Credential"), commandsKey) {
		return false
	}
	b.sent[kind]++
	most := 1
	if b.every { // Later runs may send ever more.
		most = max(b.first[kind], 1)
	}
	if b.hit != "" || b.sent[kind] <= b.failed[kind] || b.failed[kind] == most {
		return false
	}
	b.failed[kind]++
	b.hit = fmt.Sprintf("number %d of %s", b.sent[kind], kind)
	b.fail(w)
	return true
}
