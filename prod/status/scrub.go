package status

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/scrub"
	"nova/internal/human"
	"nova/prod/cluster"
)

// Scrub is the state of the auditors' scrub. The damage that it finds is counted in Damage.
type Scrub struct {
	Ended   core.Ms `json:"ended_ms"` // of the last whole pass; 0: there was none
	Objects int64   `json:"objects"`  // that it has checked
	Bytes   int64   `json:"bytes"`    // that it has read
	Running bool    `json:"running"`
	Overdue bool    `json:"overdue"`

	Findings []ScrubFinding `json:"findings"`
	Unlisted int64          `json:"unlisted"` // further findings

	stalled bool
}

// ScrubFinding is an object that the scrub has found unwatched, resized or unreadable.
type ScrubFinding struct {
	Problem string `json:"problem"`
	Object  string `json:"object"`
}

func readScrub(ctx context.Context, c *cluster.Metadata) (scrub.Summary, error) {
	var rows []core.Row
	from, end := keys.ScrubRange()
	_, err := c.Rows(ctx, 0, from, end, func(r core.Row) error {
		rows = append(rows, r)
		return nil
	})
	return scrub.Summarize(rows), err
}

func (o *Overview) scrub(ctx context.Context, now core.Ms) (Scrub, error) {
	summary, err := readScrub(ctx, o.Metadata)
	dials := o.Dials.InProduction()
	return scrubOf(&summary, &dials, now), err
}

func scrubOf(summary *scrub.Summary, d *core.Dials, now core.Ms) Scrub {
	s := Scrub{
		Ended: summary.Ended, Objects: summary.Objects, Bytes: summary.Bytes, Running: summary.RunningSince != 0,
		Overdue: summary.IsOverdue(d, now), stalled: summary.IsStalled(d, now),
		Findings: []ScrubFinding{}, Unlisted: summary.Unlisted,
	}
	for _, f := range summary.Findings {
		s.Findings = append(s.Findings, ScrubFinding{Problem: f.Kind.String(), Object: f.Object})
	}
	return s
}

func (s *Status) scrubLine() string {
	x := &s.Scrub
	line := "no scrub has finished yet"
	if x.Ended != 0 {
		line = fmt.Sprintf("the last scrub finished %s: it checked %s, and read %s", ago(x.Ended, s.At), human.Count(x.Objects, "object"), Bytes(x.Bytes))
	}
	if x.Overdue {
		line += "; the next is OVERDUE"
	}
	switch {
	case len(s.Pauses) > 0:
		line += "; stopped by the pause"
	case x.Running:
		line += "; a pass is running"
	}
	return line
}

// scrubProblems names one object for each kind of finding.
func (s *Status) scrubProblems() (reasons []string) {
	x := &s.Scrub
	for _, kind := range []struct {
		format.FindingKind
		fault, remedy string
	}{
		{format.Unwatched, "that nothing would ever delete", s.spell.Command("nova reclaim") + " removes such objects"},
		{format.Resized, "with intact records and a wrong size", "Put the original back, and find out what has changed it"},
		{format.Unreadable, "that it cannot read", "The auditors' logs have the store's error"},
	} {
		var objects []string
		for _, f := range x.Findings {
			if f.Problem == kind.String() {
				objects = append(objects, f.Object)
			}
		}
		if objects == nil {
			continue
		}
		amount := human.Count(len(objects), "object")
		if x.Unlisted > 0 {
			amount = "at least " + amount
		}
		reasons = append(reasons, fmt.Sprintf("the scrub has found %s %s, such as %s. %s. The scrub checks again within 15 minutes, unless a background job is paused",
			amount, kind.fault, objects[0], kind.remedy))
	}
	if x.stalled && len(s.Pauses) == 0 {
		reasons = append(reasons, "the scrub does not finish its pass, so damage may go unnoticed. Check the auditors' logs for failed requests. "+
			s.spell.Command("nova verify --report")+" checks everything now")
	}
	return reasons
}

func scrubMetrics(ctx context.Context, s scrape, c *cluster.Cluster) {
	summary, err := readScrub(ctx, c.Metadata)
	if err != nil {
		return
	}
	var age core.Ms
	if summary.Since != 0 {
		age = max(cluster.WallClock()-summary.Since, 0)
	}
	s.gauge("nova_scrub_age_seconds", "time since the last whole pass of the scrub ended, or since the first one began: the same in every auditor", seconds(age))
	s.gauge("nova_scrub_objects", "objects that the last whole pass of the scrub has checked", float64(summary.Objects))
	s.gauge("nova_scrub_read_bytes", "bytes that the last whole pass of the scrub has read", float64(summary.Bytes))
	s.gauge("nova_scrub_findings", "objects that the scrub has found leaked, resized or unreadable", float64(len(summary.Findings))+float64(summary.Unlisted))
}
