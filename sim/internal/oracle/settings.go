package oracle

import (
	"nova/core/format"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/world"
)

// configured returns a descriptor with the settings that a request names, and with no other changed.
func configured(d format.Stream, spec *serve.Spec) format.Stream {
	names := func(s serve.Settings) bool { return spec.Change&s != 0 }
	if spec.Change == 0 || names(serve.SetMaxAge) {
		d.MaxAge = spec.MaxAge
	}
	if spec.Change == 0 || names(serve.SetTimestamps) {
		d.Timestamps = spec.Timestamps
	}
	if names(serve.SetTimestampMode) {
		d.Timestamps.Mode = spec.Timestamps.Mode
	}
	if names(serve.SetUncapped) {
		d.Timestamps.Uncapped = spec.Timestamps.Uncapped
	}
	if names(serve.SetClass) {
		d.Class = spec.Class
	}
	if names(serve.SetDeleteOnEmpty) {
		d.DeleteOnEmpty = spec.DeleteOnEmpty
	}
	return d
}

// Configures notes the settings that the process is asked to change.
func (c *Call) Configures(spec serve.Spec) { c.process(c.proc).settings = &spec }

// checkSettings judges a write of a descriptor by such a process.
func (o *Oracle) checkSettings(c *world.Change) {
	e := o.sim.LandingEffect()
	if e == nil || o.process(e.Proc).settings == nil {
		return
	}
	got, want := descriptor(c.Val), configured(descriptor(c.Was), o.process(e.Proc).settings)
	if want.Policy = got.Policy; got != want {
		o.sim.BreakLaw(law.Contract, "%s changes %s to %s, and not to %s", e.Proc.Name, c.Key, sim.Describe(got), sim.Describe(want))
	}
}
