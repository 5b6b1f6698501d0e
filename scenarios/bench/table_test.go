package bench

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var (
	sampleTime = flag.Duration("sample", 3*time.Second, "length of a usual sample; all loads of BenchmarkTable scale with it")
	rounds     = flag.Int("rounds", 1, "how often BenchmarkTable measures each server")
	onlyWork   = flag.String("rows", "", "regular expression for the kinds of work that BenchmarkTable measures")
	profiles   = flag.String("profiles", "", "directory for CPU profiles of the working tree's server")
)

const lite = "s2-lite"

var tableStores = []string{"bucket", "directory"}

// samples is the measured values by their unit.
type samples map[string][]float64

func (s samples) add(unit string, value float64) { s[unit] = append(s[unit], value) }

// report reports the medians, and the ratio of new to old for some units.
func (s samples) report(b *testing.B, ratios ...string) {
	b.ReportMetric(0, "ns/op")
	for unit, values := range s {
		b.ReportMetric(median(values), unit)
	}
	for _, unit := range ratios {
		if old := s["old-"+unit]; old != nil && median(old) > 0 {
			b.ReportMetric(median(s["new-"+unit])/median(old), "ratio-"+unit)
		}
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// BenchmarkTable measures nova serve with its defaults, on a bucket and on a directory, and prints the table
// of docs/reference/figures.md. The servers take turns, and each turn has a new process and a new store.
func BenchmarkTable(b *testing.B) {
	all := versions(b)
	if *s2Program != "" {
		all = append(all, version{lite, novabin.Binary(*s2Program)})
	}
	wanted, err := regexp.Compile(*onlyWork)
	check(b, err)
	columns := map[string]samples{} // by store and server
	for _, store := range tableStores {
		for range *rounds {
			for _, v := range all {
				b.Run(store+"/"+v.name, func(b *testing.B) {
					results := samples{}
					for b.Loop() {
						startTurn(b, v, store, results).run(wanted)
					}
					results.report(b)
					columns[store+v.name] = merged(columns[store+v.name], results)
				})
			}
		}
	}
	for _, other := range all {
		if other.name != "new" {
			fmt.Print(formatTable(columns, other.name))
		} else if len(all) == 1 {
			fmt.Print(formatTable(columns, "none"))
		}
	}
}

func merged(all ...samples) samples {
	sum := samples{}
	for _, s := range all {
		for unit, values := range s {
			sum[unit] = append(sum[unit], values...)
		}
	}
	return sum
}

// startTurn starts a server with its defaults, apart from some flags of Nova.
func startTurn(b *testing.B, v version, store string, results samples, flags ...string) *turn {
	t, dir := &turn{b: b, version: v, results: results}, newDataDir(b)
	if store == "bucket" {
		t.fleet = startFleet(b, v.nova, fleet.Config{NoInit: true})
		t.fleet.KillEtcd() // Neither server uses it.
	} else {
		t.fleet = fleet.WithoutStores(b)
	}
	switch {
	case v.name == lite && store == "bucket":
		t.server = t.fleet.Lite("nova-standard")
	case v.name == lite:
		check(b, os.Mkdir(dir, 0o700))
		t.server = t.fleet.LiteOnDirectory(dir)
	case store == "bucket":
		t.server = t.fleet.Server("serve", append(flags, "--data", dir, "--bucket", "nova-standard")...)
	default:
		t.server = t.fleet.OnDirectory("serve", dir, flags...)
	}
	check(b, t.server.Start(v.nova))
	if err := t.fleet.Client(time.Minute, t.server).CreateBasin(b.Context(), client.DefaultBasin, s2.BasinConfig{}); !s2.HasCode(err, s2.CodeExists) {
		check(b, err)
	}
	return t
}

// formatTable compares the medians of the working tree with those of another server. A ratio above 1 favours
// the working tree.
func formatTable(columns map[string]samples, other string) string {
	var out strings.Builder
	fmt.Fprintf(&out, "\n| work | row | bucket: Nova | %[1]s | ratio | directory: Nova | %[1]s | ratio |\n%s|\n", other, strings.Repeat("|---", 8))
	for _, row := range tableRows {
		cells := ""
		for _, store := range tableStores {
			ours, theirs := columns[store+"new"][row.work+"-"+row.unit], columns[store+other][row.work+"-"+row.unit]
			switch {
			case ours == nil:
				cells += " | | |"
			case theirs == nil:
				cells += " " + figure(median(ours)) + " | | |"
			default:
				ratio := median(theirs) / median(ours)
				if row.unit == perSecond || row.unit == megabytes {
					ratio = 1 / ratio
				}
				cells += fmt.Sprintf(" %s | %s | %.2f |", figure(median(ours)), figure(median(theirs)), ratio)
			}
		}
		if strings.Trim(cells, " |") != "" {
			fmt.Fprintf(&out, "| %s | `%s` |%s\n", row.label, row.work, cells)
		}
	}
	return out.String() + "\n"
}

func figure(v float64) string {
	switch n := int(v + 0.5); {
	case v < 10:
		return fmt.Sprintf("%.1f", v)
	case n < 1000:
		return fmt.Sprint(n)
	default:
		return fmt.Sprintf("%d,%03d", n/1000, n%1000)
	}
}

// BenchmarkBounds gives nova serve the steady load of the table, with several bounds on its PUTs.
func BenchmarkBounds(b *testing.B) {
	v := version{"new", current(b)}
	for _, bound := range []string{"0", "20", "5"} {
		b.Run(bound, func(b *testing.B) {
			results := samples{}
			for b.Loop() {
				t := startTurn(b, v, "bucket", samples{}, "--slot-puts-per-second="+bound)
				t.run(regexp.MustCompile("^(onestream|steady)$")) // The first uses up the PUTs that were saved.
				for _, unit := range []string{p50, p99, puts} {
					results.add(unit, t.results["steady-"+unit][0])
				}
			}
			results.report(b)
		})
	}
}

// profile begins a CPU profile of a process, if profiles are wanted. The file has the benchmark's name.
func profile(b *testing.B, p *fleet.Process, length time.Duration) (wait func()) {
	return profileAs(b, b.Name()[strings.LastIndexByte(b.Name(), '/')+1:], p, length)
}

func profileAs(b *testing.B, name string, p *fleet.Process, length time.Duration) (wait func()) {
	if *profiles == "" {
		return func() {}
	}
	done := make(chan error, 1)
	go func() { done <- p.Profile(filepath.Join(*profiles, name), length) }()
	return func() { check(b, <-done) }
}
