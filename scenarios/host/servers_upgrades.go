package host

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/store"
)

// stepsOfAnUpgrade is more requests than an upgrade sends.
const stepsOfAnUpgrade = 200

// deployUpgrade replaces a server of an earlier format, and kills its successor during the upgrade.
func (d *deploys) deployUpgrade() {
	if d.current != nil {
		from := format.Format1 + format.Version(d.rng.IntN(int(format.Newest()-format.Format1)))
		d.upgradeUntil(d.drawStep(stepsOfAnUpgrade), from, d.rng.IntN(2) == 0)
	}
}

// upgradeUntil starts the successor on the same directory or, as a takeover, on an empty one. It kills it at a request
// of the upgrade, and reports whether there was such a request. The next start must finish the upgrade.
func (d *deploys) upgradeUntil(step int, from format.Version, keepsDirectory bool) (reached bool) {
	defer d.net.open(metastoreLost, "")()
	old := d.current.node
	d.setFormat(old.address, from)
	d.remove(old, pick(d.rng, starRestarted, starKilled))
	var requests atomic.Int64
	killAtStep := func(l *launch) {
		l.meddler.Store(new(meddler(func(_ *memstores.Request, trip *memstores.Trip) {
			if l.isUpgrading() && requests.Add(1) == int64(step) {
				d.log.Info("an upgrade is interrupted", "process", l.name, "step", step)
				d.kill(l.process, trip)
			}
		})))
	}
	if keepsDirectory {
		d.launchOn(old, old.address, killAtStep)
	} else {
		d.launch(old, killAtStep)
	}
	for began := time.Now(); !old.p.Load().serves.Load() && time.Since(began) < resumesAsShipped; {
		time.Sleep(200 * time.Millisecond)
	}
	if d.expectOneServer(resumesAsShipped); d.current != nil {
		m, _ := format.DecodeMembership(d.rowsUnder(keys.ClusterKey)[0].Val) // No fault damages the row.
		d.u.require(m.IsCurrent() && requests.Load() > 0, "a server serves %s, after %d requests of an upgrade", m.Upgrade, requests.Load())
		d.s.locked(func() {
			for _, bucket := range d.s.beside.Buckets() {
				if mark := bucket.Lookup(m.ID + "/" + store.Reserved + "cluster"); mark != nil && !strings.Contains(mark.Tail(mark.Size()), format.Newest().Notice()) {
					d.s.say("after an upgrade, bucket " + string(bucket.Name) + " admits earlier releases")
				}
			}
		})
	}
	return requests.Load() >= int64(step)
}

func (p *process) isUpgrading() bool {
	return !p.serves.Load() && strings.Contains(p.waitsFor(), "upgrading")
}

// setFormat gives a cluster the marks of an earlier format, which is all that an upgrade goes by. The data of
// earlier releases is tested in cmd/internal/releases.
func (d *deploys) setFormat(at *metaAddress, v format.Version) {
	ctx, p := context.Background(), &process{name: "earlier release"}
	config := d.config(p)
	config.Meta = d.metastore(p, at)
	c := must(cluster.Open(ctx, config))
	defer c.Close()
	session, endpoint := must(star.NewSession(c, nil)), must(store.Connect(config.S3))
	defer endpoint.Close()
	m := c.Identity()
	m.Upgrade = (format.Upgrade{})
	if v > format.Format1 {
		m.Upgrade.To = v
	}
	must(session.Commit(ctx, core.Put(keys.ClusterKey, m.Encode())))
	err := session.Close(ctx)
	for _, name := range m.Stores {
		if err == nil {
			err = must(endpoint.Store(name, config.Bucket(name))).MarkFormat(ctx, m.Cluster, v)
		}
	}
	d.u.require(err == nil, "the buckets keep their format: %v", err)
}
