package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"nova/core"
	"nova/internal/human"
	"nova/prod/s2"
	"nova/prod/usage"
)

// clientCharts draws what the clients of all stars do. Each point is an average over a minute.
func clientCharts(points []point, now core.Ms) []chart {
	rate := func(v float64) string {
		if v >= 10 {
			return number(uint64(v + .5))
		}
		return fmt.Sprintf("%.2g", v)
	}
	size := func(v float64) string { return Bytes(v + .5).String() }
	of := func(title string, text func(float64) string, value func(*Clients) float64) chart {
		return chartOf(title, points, now, func(p *point) float64 {
			if p.clients == nil {
				return -1
			}
			return value(p.clients)
		}, text)
	}
	return []chart{
		of("Appends a second", rate, func(c *Clients) float64 { return c.PerSecond.Appends }),
		of("Appended a second", size, func(c *Clients) float64 { return c.PerSecond.AppendedBytes }),
		of("Append latency, p99", func(v float64) string { return number(uint64(v+.5)) + " ms" }, func(c *Clients) float64 { return c.AppendP99 }),
		of("Reads a second", rate, func(c *Clients) float64 { return c.PerSecond.Reads }),
		of("Read a second", size, func(c *Clients) float64 { return c.PerSecond.ReadBytes }),
		of("Errors a second (429, 5xx)", rate, func(c *Clients) float64 { return c.PerSecond.Failures }),
	}
}

// basinTable is the basins that are shown.
type basinTable struct {
	Rows      []basinRow
	Largest   []usage.StreamSize
	More      int
	Measured  core.Ms // 0: not yet
	Partial   bool    // see s2.BasinUsage
	Estimated bool
	Now       human.Moment
	Problem   string
}

type basinRow struct {
	s2.Traffic
	Name   string
	Stored int64
	Known  bool // whether Stored is
}

// basinTableOf keeps the basins with the most bytes, stored or moved in the last hour.
func basinTableOf(stored usage.Stored, traffic map[string]s2.Traffic) (t basinTable) {
	_, t.Partial = traffic[usage.Other]
	t.Estimated = stored.Estimated
	names := slices.AppendSeq(slices.Collect(maps.Keys(stored.Bytes)), maps.Keys(traffic))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if name != usage.Other {
			bytes, known := stored.Of(name)
			t.Rows = append(t.Rows, basinRow{traffic[name], name, bytes, known})
		}
	}
	slices.SortStableFunc(t.Rows, func(a, b basinRow) int {
		return cmp.Compare(b.Stored+b.AppendedBytes+b.ReadBytes, a.Stored+a.AppendedBytes+a.ReadBytes)
	})
	t.More = max(0, len(t.Rows)-rowsShown)
	t.Rows = t.Rows[:len(t.Rows)-t.More]
	if !stored.At.IsZero() {
		t.Measured = core.Ms(stored.At.UnixMilli())
	}
	return t
}

func (p *Console) serveBasins(w http.ResponseWriter, r *http.Request) {
	var t basinTable
	err := p.ask(r.Context(), func(ctx context.Context, o *Overview) error {
		reports, err := usage.Reports(ctx, o.Meta)
		if err != nil {
			return err
		}
		stored := p.storage.Recent(ctx)
		t = basinTableOf(stored, usage.LastHour(reports))
		t.Largest, err = stored.Largest.Named(ctx, o)
		return err
	})
	t.Now = human.Moment(nowMs())
	if err != nil {
		t.Problem = p.config.problem(err)
	}
	render(w, "basins", t)
}

// measure measures the basins for p.storage.
func (p *Console) measure(ctx context.Context) (usage.Stored, error) {
	o, err := Open(ctx, p.config)
	if err != nil {
		return usage.Stored{}, err
	}
	defer o.Close()
	return usage.Measure(ctx, o)
}
