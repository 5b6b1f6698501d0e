package soak

import "testing"

// BenchmarkLoad runs the soaks that have times and rates, and prints those. It is make bench-load.
func BenchmarkLoad(b *testing.B) {
	b.Run("IdleServers", func(b *testing.B) { idleServers(b) })
	b.Run("ServeSurvivesKills", func(b *testing.B) { newServed(b).surviveKills(20) })
	b.Run("ManySmallStreams", func(b *testing.B) { manySmallStreams(b) })
	b.Run("SustainedAppends", func(b *testing.B) { sustainedAppends(b) })
	b.Run("Overload", func(b *testing.B) { overload(b) })
	b.Run("SustainedLoadSurvives", func(b *testing.B) { sustainedLoadSurvives(b) })
}

// measure has a benchmark print a figure that depends on the machine. No test judges one.
func measure(t testing.TB, value float64, unit string) {
	if b, ok := t.(*testing.B); ok {
		b.ReportMetric(value, unit)
	}
}
