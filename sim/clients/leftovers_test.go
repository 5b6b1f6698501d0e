package clients

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// idleActor is an actor whose processes do nothing, and live on.
type idleActor string

func (a idleActor) Name() string                      { return string(a) }
func (a idleActor) NewMachine(*sim.Proc) core.Machine { return a }
func (idleActor) Step(core.Turn) bool                 { return false }

func TestALeftoverNeedsTheRecordOfItsOwnFault(t *testing.T) {
	at := core.Obj{Store: "std-b", Key: keys.Slot("star", 1, 0)}
	settler, bystander := new(sim.Proc), new(sim.Proc)
	for _, c := range []struct {
		name    string
		fault   sim.FaultRecord
		retired bool
		stays   bool
	}{
		{"its settler has crashed", sim.FaultRecord{Cause: sim.Crash, Seen: []*sim.Proc{settler}, Until: sim.Epoch}, false, true},
		{"another process has crashed", sim.FaultRecord{Cause: sim.Crash, Seen: []*sim.Proc{bystander}, Until: sim.Epoch}, false, false},
		{"its settler was paused long before", sim.FaultRecord{Cause: sim.Pause, Seen: []*sim.Proc{settler}}, false, false},
		{"it has straggled into a retired store", sim.FaultRecord{Cause: sim.Straggler, Store: at.Store, Keys: []string{at.Key}}, true, true},
		{"its replica has straggled", sim.FaultRecord{Cause: sim.Straggler, Store: "std-c", Keys: []string{at.Key}}, true, false},
		{"another slot has straggled", sim.FaultRecord{Cause: sim.Straggler, Store: at.Store, Keys: []string{keys.Slot("star", 1, 1)}}, true, false},
		{"it has straggled into a store in use", sim.FaultRecord{Cause: sim.Straggler, Store: at.Store, Keys: []string{at.Key}}, false, false},
	} {
		s := sim.New(sim.Config{Tape: []uint32{}})
		s.StartProcess(idleActor("star"))
		apply(s, core.Txn(core.Put(keys.Mint("star", core.Standard), format.EncodeNumber(1)),
			core.Put(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainOpen}.Encode())))
		apply(s, core.Create(at, core.LiteralBody(format.EncodeFence("star", 1, 0)), sim.Epoch))
		b := s.World.Bucket(at.Store)
		b.Retired = c.retired
		w := &Workload{stars: []*starActor{{name: "star", stays: true}}, fencedBy: map[*world.Object]*sim.Proc{b.Lookup(at.Key): settler}}
		s.RecordFault(c.fault)
		if got := w.mayStay(s, law.Breach{Law: law.Drains, Key: string(at.Store) + ":" + at.Key}); got != c.stays {
			t.Errorf("%s: the fence may stay: %t", c.name, got)
		}
	}
}
