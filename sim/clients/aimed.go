package clients

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/checks"
)

// harmOdds is, by role, of how many settled objects one is harmed as the role first reads it. The
// later a duty comes in an object's life, the fewer objects reach it.
var harmOdds = map[string]int{"denorm": 16, "read": 10, "orphan": 2, "reap": 5, "gc": 3}

// mostAimed bounds the objects that are harmed for each role.
const mostAimed = 3

// harmAimed harms a settled object just as a process reads it, and changes the harm as a check begins.
func (w *Workload) harmAimed(e *sim.Effect) {
	s, key := e.Proc.Sim, e.Op.Key
	switch {
	case !w.objectsMayChange(s):
	case e.Op.Kind == core.KGet && strings.HasPrefix(key, "damage/records/"):
		w.changeHarm(s, key, e.Proc.Role(e.Path))
	case (e.Op.Kind == core.KComplete || e.Op.Kind == core.KCreate) && strings.HasPrefix(key, "data/"):
		if e.Proc.Role(e.Path) != keys.Denorm.String() && inSome(key, 5) == 0 && w.aimed[key] == 0 {
			w.aimed[key]++
			s.CallAfter(0, func() { touchRef(s, key) })
		}
	case (e.Op.Kind == core.KReadRange || e.Op.Kind == core.KReadTail) && strings.HasPrefix(key, "data/"):
		role := e.Proc.Role(e.Path)
		if odds := harmOdds[role]; odds == 0 || w.aimed[role] == mostAimed || inSome(role+key, odds) > 0 || w.harmed[key] {
			return
		}
		if w.heldChunks(s, key) != nil {
			w.aimed[role]++
			how := inSome(key, 5)
			if role == "orphan" || role == "reap" { // A probe reads only the footer.
				how = min(how, 1)
			}
			w.harmSettled(s, key, how)
		}
	}
}

// touchRef writes the ref again that an output is to be committed to, as the change of a neighbouring
// entry would. The commit must fail.
func touchRef(s *sim.Sim, output string) {
	name, _ := keys.ParseSettled(output)
	from, end := keys.RefRange(name.Stream, name.First)
	if live, _ := checks.StreamState(&s.World.Meta, name.Stream); live {
		if rows := checks.Rows(&s.World.Meta, from, end); rows != nil {
			s.Intervene(core.Txn(core.Put(rows[0].Key, rows[0].Val)))
		}
	}
}

// changeHarm brings some objects back whose row of damage/records is being read, and damages one more
// chunk of others. An acceptance must then lapse. The loss of yet others is accepted just now.
func (w *Workload) changeHarm(s *sim.Sim, row, role string) {
	id, first, _ := keys.ParseDamagedRecords(row)
	places := checks.PlacesOf(s.World, &s.Stores, id)
	i := slices.IndexFunc(places, func(p checks.Place) bool { return p.First == first && !p.InSlot() })
	if i < 0 {
		return
	}
	p, home := &places[i], s.World.Bucket(places[i].Stores[0])
	intact := slices.IndexFunc(p.Chunks, func(c format.Chunk) bool { return c.Len > 0 && p.Intact(s.World, &c) })
	_, recorded := s.World.Meta.Lookup(row)
	w.aimed[row]++
	switch n := inSome(fmt.Sprint(w.aimed[row], p.Key), 8); {
	case !home.IsHarmed(p.Key):
	case n == 0, n >= 4 && recorded && role != "auditor":
		s.Logf(nil, "restore", "%s", p.Key)
		home.Restore(p.Key)
	case n >= 5 && recorded && !w.stopped:
		s.CallAfter(0, func() { w.acceptDamage(s) })
	case n == 1 && intact >= 0:
		s.Logf(nil, "damage", "%s, at record %d too", p.Key, p.Chunks[intact].First)
		home.Damage(p.Key, home.Served(p.Key).Body.Flipped(p.Chunks[intact].Off))
	}
}

// harmSealed draws an object of a backup or of the change log, to damage its copy in the home.
func (w *Workload) harmSealed(s *sim.Sim) {
	if sealed := checks.SealedKeys(s.World.Bucket(s.Stores.Home(core.Standard))); sealed != nil && s.Tape().Chance(1, 8) {
		s.CountRequest(sim.AskDamageBackup)
		w.damageSealed(s, sealed[s.Tape().Choose(len(sealed))])
	}
}

// damageSealed damages the home's copy of such an object, and has it scrubbed.
func (w *Workload) damageSealed(s *sim.Sim, key string) {
	s.TellRequest(&sim.Request{Kind: sim.AskDamageBackup.String(), Key: key})
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	if o := home.Lookup(key); o != nil {
		home.Damage(key, o.Body.Slice(0, o.Size()/2))
		w.scrub(s, key)
	}
}
