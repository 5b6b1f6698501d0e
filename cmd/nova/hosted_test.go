package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"nova/core"
	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/internal/retry"
	"nova/internal/shipped"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/conformance"
	"nova/prod/mirror"
	"nova/prod/server"
	"nova/prod/store"
	"nova/prod/transfer"
)

// quirk sees each request to the buckets first, and may answer it.
type quirk func(http.ResponseWriter, *http.Request) (answered bool)

const oneBucket = " --standard-bucket=" + homeBucket + " --express-bucket=" + homeBucket

// The commands below open sockets or files of their own, so the tests call what they call.

func (c *simulated) config() cluster.Config {
	return cluster.Config{
		Meta: c.metastore(shipped.EtcdPrefix).Meta, S3: c.s3, Buckets: [core.Classes][]string{{homeBucket}, {homeBucket}},
		Dials: c.buckets.Dials, Log: slog.New(slog.DiscardHandler),
	}
}

// takeOver is nova serve --take-over on an empty disk, up to where it would serve.
func (c *simulated) takeOver() error {
	c.star.kill()
	c.loseMetastore()
	ctx, cancel := context.WithTimeout(c.Context(), time.Hour)
	defer cancel()
	config := c.config()
	return server.Run(ctx, server.Config{
		TakeOver: true, Log: config.Log, Unready: func(string) {},
		Connect: func(context.Context) (server.Connection, error) {
			return server.Connection{Config: config, Close: func() {}}, nil
		},
		Roles: func(context.Context, *cluster.Cluster) (server.Roles, error) { cancel(); return server.Roles{}, nil },
	})
}

// recoverLogs is nova stream recover.
func (c *simulated) recoverLogs() error {
	time.Sleep(time.Second)
	to := fmt.Sprint("logs-", time.Now().Unix())
	recovery := transfer.Recovery{
		Config: c.config(), At: time.Now(), HoldFor: transfer.HoldFor,
		From: transfer.Name{Basin: client.DefaultBasin, Stream: "logs"}, To: transfer.Name{Basin: client.DefaultBasin, Stream: to},
		Connect: func(options ...client.Option) (*client.Client, error) {
			return client.New("http://star", append(options, client.Over(&http.Transport{DialContext: c.dialStar, DisableKeepAlives: true}))...)
		},
		OnPhase: func(corerestore.Phase) {}, OnCreated: func(transfer.Name) {}, OnWarning: func(string) {},
	}
	if _, err := recovery.Run(c.Context()); err != nil {
		return err
	}
	if tail, err := c.stream(to).Tail(c.Context()); err != nil || tail.SeqNum != c.written["logs"] {
		return errors.Join(err, fmt.Errorf("%d records are recovered", tail.SeqNum))
	}
	return nil
}

// copyToSecond is nova backup copy.
func (c *simulated) copyToSecond() error {
	to := c.s3
	to.Renamed = map[string]string{homeBucket: secondBucket}
	target := mirror.Target{Place: "s3://" + secondBucket, Open: func(context.Context) (store.Config, error) { return to, nil }}
	_, err := mirror.Run(c.Context(), mirror.Source{Config: c.s3, Store: homeBucket}, target, mirror.Options{Log: c.config().Log})
	return err
}

// checkBucket is nova bucket check.
func (c *simulated) checkBucket() error {
	config := c.s3
	config.SinglePut = true // That spares an object of 6 MiB.
	report, err := conformance.Check(c.Context(), config, homeBucket)
	for _, need := range report.Needs {
		if need.Result == conformance.Failed || need.Result == conformance.Unknown {
			err = errors.Join(err, fmt.Errorf("%s: %s: %s", need.Result, need.Name, need.Cause))
		}
	}
	return err
}

// age adds deleted slots to the first chain, and removes what release 0.8 may lack. A page has 5,000 keys.
func (c *simulated) age(deletedSlots int, perPage time.Duration) {
	c.add("logs", 3)
	c.says(true, "", "backup now")
	for _, lease := range c.objects("nova/lease/*/*") {
		c.remove(lease)
	}
	c.buckets.ChargeDeleted(5000)
	c.buckets.AddDeleted(homeBucket, c.id+"/"+keys.ChainPrefix("star", 1), deletedSlots)
	c.quirk.Store(new(quirk(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("continuation-token") {
			time.Sleep(perPage)
		}
		return false
	})))
}

func TestAfterOneStartNoTakeoverOrRecoveryPassesDeletedSlots(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		c.age(12_000_000, 100*time.Millisecond)
		passesFew := func(what string, run func() error) {
			before := c.buckets.EmptyPages()
			c.must(run())
			n := c.buckets.EmptyPages() - before
			c.Logf("%s reads %d empty pages", what, n)
			if n > 100 {
				c.Fail()
			}
		}
		passesFew("a start", func() error {
			c.star.restart()
			defer c.start("auditor").kill()
			c.add("logs", 3)
			return retry.Sleep(c.Context(), time.Second)
		})
		passesFew("a recovery", c.recoverLogs)
		passesFew("a check of the bucket", c.checkBucket)
		passesFew("a takeover", c.takeOver)
		c.star.start()
		c.reads("logs")
		c.must(c.copyToSecond())
		if n := c.buckets.EmptyPages(); n < 2400 || len(c.objectsIn(secondBucket, anySlot)) < 6 {
			c.Errorf("after %d empty pages the copy has %q", n, c.objectsIn(secondBucket, anySlot))
		}
	})
}

func TestATakeoverThatMustPassDeletedSlotsFinishes(t *testing.T) {
	tier.Long(t)
	simulate(t, oneBucket, func(c *simulated) {
		c.age(500_000, time.Second)
		c.must(c.recoverLogs())
		c.must(c.takeOver())
		c.star.start()
		c.reads("logs")
	})
}

// setRules makes the buckets versioned, with a rule for each of the cluster's folders. That of the slots has a further action.
func (c *simulated) setRules(onSlots string) {
	const rule = "<Rule><ID>%[2]s</ID><Status>Enabled</Status><Filter><Prefix>%[1]s/%[2]s/</Prefix></Filter>%[3]s" +
		"<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule>"
	rules := fmt.Sprintf(rule, c.id, "chain", onSlots) + fmt.Sprintf(rule, c.id, "data", "") + fmt.Sprintf(rule, c.id, "nova", "")
	c.quirk.Store(new(quirk(func(w http.ResponseWriter, r *http.Request) bool {
		switch query := r.URL.Query(); {
		case query.Has("lifecycle"):
			_, _ = io.WriteString(w, "<LifecycleConfiguration>"+rules+"</LifecycleConfiguration>")
		case query.Has("versioning"):
			_, _ = io.WriteString(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		default:
			return false
		}
		return true
	})))
}

func TestARuleThatWouldDeleteRecordsIsFound(t *testing.T) {
	tier.Computing(t)
	simulate(t, oneBucket, func(c *simulated) {
		const found = `lifecycle rule "chain" expires objects`
		c.setRules("")
		c.must(c.checkBucket())
		auditor := c.start("auditor")
		c.setRules("<Expiration><Days>1</Days></Expiration>")
		if err := c.checkBucket(); err == nil || !strings.Contains(err.Error(), found) {
			c.Errorf("the check says %v", err)
		}
		time.Sleep(16 * time.Minute)
		c.says(false, found, "status")
		auditor.awaitMetric("nova_unsafe_buckets", 1)
		c.setRules("")
		time.Sleep(15 * time.Minute)
		auditor.awaitMetric("nova_unsafe_buckets", 0)
		c.awaitStatus("(?m)^HEALTHY")
	})
}
