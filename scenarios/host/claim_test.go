package host

import (
	"strconv"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/sim/world"
)

// A settler's claim lands after it has given up, in a session that lives on. Its clock is as far ahead as it may be.
func TestALateClaimDelaysItsStreamsBriefly(t *testing.T) {
	tier.Computing(t)
	bubble(t, 1, func(l Life) Report {
		l.shape.shippedDials = true
		r := l.beginServers(2, calm)
		u := r.newUser(0)
		defer u.over.CloseIdleConnections()
		dead, survivor := r.stars[0], r.stars[1]
		topics := u.ledBy(1, dead)
		time.Sleep(aftermath) // Until the append is absorbed.
		if r.leaders(topics)[0] != dead.name {
			dead, survivor = survivor, dead
		}
		var writer format.Writer // Its epoch depends on which server has started first.
		r.s.locked(func() {
			r.s.world.Meta.Grant("late", now()+core.Ms(forGood.Milliseconds()))
			row, _ := r.s.world.Meta.Lookup(keys.Writer(r.told.idOf(topics[0])))
			writer, _ = format.DecodeWriter(row.Val) // No fault damages the row.
		})
		claim := core.PutLeased(keys.SettleClaim(writer.Star, writer.Epoch), "late/0/"+strconv.FormatInt(int64(now()+r.dials.Skew), 36))
		r.s.apply(core.Txn(claim), world.When{Admitted: now(), Session: "late"})
		dead.down.Store(true)
		r.die(dead, starKilled)
		began, late := time.Now(), r.net.add(&injection{fault: answerLost, touched: claim.Version.Key, blocks: dead.name + "-standard"})
		for served := false; !served && time.Since(began) <= 90*time.Second; {
			time.Sleep(time.Second)
			served = u.sendBatch(topics[0], u.plainBatch(1, 10), survivor).err == nil
		}
		r.net.end(late)
		if took := time.Since(began); took < time.Minute || took > 90*time.Second {
			t.Errorf("the stream has waited for %v, want 60 to 90 s", took)
		}
		dead.down.Store(false)
		return r.end(topics)
	})
}
