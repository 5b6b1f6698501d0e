package source

import (
	"go/types"
	"maps"
	"slices"
	"strings"

	"nova/faults/boundaries"
)

// otherMachines lists the root machines of the roles that are no duty. The machines of the
// duties are the drains of duty.Drains, and their roles are the names of its fields.
var otherMachines = map[string][]string{
	"auditor":      {"duty.registrar", "duty.earlyRewrite", "duty.lateSweep", "duty.damageWatch", "duty.deadStarWatch"},
	"star":         {"serve.Star"},
	"create":       {"serve.Create", "serve.CreateMany"},
	"delete":       {"serve.Delete"},
	"trim":         {"serve.Trim"},
	"policy":       {"serve.SetPolicy"},
	"read":         {"serve.ReadPlan", "serve.Fetch"},
	"seek":         {"serve.Seek"},
	"end":          {"serve.FindEnd"},
	"basin":        {"serve.ClearBasin"},
	"tokens":       {"serve.SweepTokens"},
	"decommission": {"admin.Decommission"},
	"unpark":       {"admin.Unpark"},
	"host":         {"backup.Check", "backup.Flush", "backup.TakeTerm"},
	"backup":       {"backup.Keeper"},
	"restore":      {"restore.Restore"},
	"sweep":        {"restore.Sweep"},
	"recover":      {"backup.TakeHold"},
	"repair":       {"admin.Repair"},
	"reclaim":      {"reclaim.Object"},
	"incident":     {"incident.Keep"},
	"scrub":        {"duty.RecordCheck", "duty.CopyCheck"},
	"scrubber":     {"scrub.Scrub", "witness.Watch"},
	"accept":       {"admin.AcceptLoss"},
}

// rootMachines returns the root machines of each role: for each machine the method that steps it.
func (c *text) rootMachines() map[string][]*types.Func {
	roots := map[string][]*types.Func{}
	for role, machines := range otherMachines {
		for _, m := range machines {
			pkg, typ, _ := strings.Cut(m, ".")
			if p := c.packages[engine+"/"+pkg]; p != nil {
				if t := p.Scope().Lookup(typ); t != nil {
					roots[role] = append(roots[role], stepOf(t.Type()))
				}
			}
		}
	}
	drains := c.packages[engine+"/duty"].Scope().Lookup("Drains")
	if drains == nil {
		return roots
	}
	fields := drains.Type().Underlying().(*types.Struct)
	for i := range fields.NumFields() {
		f := fields.Field(i)
		if d, ok := f.Type().(*types.Named); ok && d.Obj().Name() == "Drain" {
			roots[strings.ToLower(f.Name())] = []*types.Func{stepOf(d.Origin()), stepOf(d.TypeArgs().At(0))}
		}
	}
	return roots
}

// stepOf returns the method that steps a machine.
func stepOf(t types.Type) *types.Func {
	n := t.(*types.Named)
	for i := range n.NumMethods() {
		if m := n.Method(i); m.Name() == "Step" || m.Name() == "step" {
			return m
		}
	}
	return nil
}

// isRoot reports whether a method steps a root machine.
func (c *text) isRoot(fn *types.Func) bool {
	for _, fns := range c.rootMachines() {
		if slices.Contains(fns, fn) {
			return true
		}
	}
	return false
}

// list returns what was found, in the order of the names. It refuses a boundary that no process
// passes.
func (s *sends) list() (l boundaries.List) {
	for t := range s.told {
		l.Machines = append(l.Machines, steps(t))
	}
	slices.SortFunc(l.Machines, func(a, b boundaries.Steps) int { return strings.Compare(a.Type, b.Type) })
	reached := map[string]map[*types.Func]bool{}
	for role, fns := range s.rootMachines() {
		reached[role] = map[*types.Func]bool{}
		for _, fn := range fns {
			s.reach(fn, reached[role])
		}
	}
	by := map[string]*boundaries.Boundary{}
	for in, kinds := range s.kinds {
		for _, k := range kinds {
			if in.step == nil {
				continue // the caller's
			}
			name := in.step.Pkg().Name() + "." + in.step.Name() + ":" + k.String()
			if by[name] == nil {
				by[name] = &boundaries.Boundary{Name: name, Op: k}
			}
			for role := range reached {
				if b := by[name]; reached[role][in.fn] && !slices.Contains(b.Roles, role) {
					b.Roles = append(b.Roles, role)
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(by)) {
		b := by[name]
		slices.Sort(b.Roles)
		l.Boundaries = append(l.Boundaries, *b)
		if len(b.Roles) == 0 {
			s.refused = append(s.refused, name+" is sent by no process of any role: add the root machine to otherMachines in package source")
		}
	}
	return l
}

// reach adds a function and all that it calls or hands on.
func (s *sends) reach(fn *types.Func, reached map[*types.Func]bool) {
	if reached[fn] {
		return
	}
	reached[fn] = true
	for _, f := range s.uses[fn] {
		s.reach(f, reached)
	}
}
