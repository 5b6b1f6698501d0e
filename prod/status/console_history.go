package status

import (
	"cmp"
	"fmt"
	"strings"

	"nova/core"
	"nova/internal/human"
)

// point is one look at the cluster, for the charts. Numbers below zero are not known.
type point struct {
	at       core.Ms
	garbage  float64  // bytes
	lag      float64  // milliseconds that the oldest marker is past due
	etcd     float64  // bytes in use
	requests float64  // to S3, a second
	diskFree float64  // bytes
	clients  *Clients // nil: not known
}

func pointOf(s *Status) point {
	p := point{at: s.At, garbage: -1, lag: -1, etcd: -1, requests: -1, diskFree: -1}
	if s.Verdict == NoAnswer {
		return p
	}
	p.etcd = float64(s.Usage.InUse)
	if s.Usage.Disk.Bytes > 0 {
		p.diskFree = float64(s.Usage.Disk.FreeBytes)
	}
	if s.Usage.Reports > 0 {
		p.clients = new(s.Usage.Clients)
	}
	for _, rate := range s.Usage.Requests {
		p.requests = max(p.requests, 0) + rate
	}
	if !s.unread("live data and garbage") {
		p.garbage = 0
		for _, g := range s.Space.Garbage {
			if g.Bytes < 0 { // the stores are away
				p.garbage = -1
				break
			}
			p.garbage += float64(g.Bytes)
		}
	}
	for i := range s.Duties {
		if s.unread("queue " + s.Duties[i].Name) {
			p.lag = -1
			break
		}
		p.lag = max(p.lag, float64(s.Duties[i].Oldest))
	}
	return p
}

// history is the looks of a day: all of the last minutes, and one a minute of the time before.
type history struct{ points []point }

const (
	minute     = core.Ms(60_000)
	wholeFor   = 10 * minute
	historyFor = 24 * 60 * minute
)

func (h *history) add(p point) {
	kept := h.points[:0]
	for _, x := range h.points {
		age := p.at - x.at
		if age > historyFor || age > wholeFor && len(kept) > 0 && x.at-kept[len(kept)-1].at < minute {
			continue
		}
		kept = append(kept, x)
	}
	h.points = append(kept, p)
}

// chart is one line over time. The page draws it 600 wide and 100 high, and stretches it.
type chart struct {
	Title, Now, Most string
	Since            string
	Lines            []chartLine // the line has a gap where nothing is known
}

// chartLine is an unbroken part of a chart's line.
type chartLine struct{ Line, Area string }

// chartSpan is the least time that a chart shows.
const chartSpan = 2 * minute

func chartOf(title string, points []point, now core.Ms, value func(*point) float64, text func(float64) string) chart {
	c := chart{Title: title, Now: "not known"}
	from, most := now-chartSpan, 0.0
	for i := range points {
		from, most = min(from, points[i].at), max(most, value(&points[i]))
	}
	c.Since = human.Rounded(now-from).String() + " ago"
	if most > 0 {
		c.Most = text(most)
	}
	var line []string
	var first, last float64
	end := func() {
		if len(line) > 0 {
			all := strings.Join(line, " ")
			c.Lines = append(c.Lines, chartLine{all, fmt.Sprintf("%.1f,100 %s %.1f,100", first, all, last)})
		}
		line = nil
	}
	for i := range points {
		v := value(&points[i])
		if v < 0 {
			end()
			continue
		}
		last = float64(points[i].at-from) / float64(now-from) * 600
		if line == nil {
			first = last
		}
		line = append(line, fmt.Sprintf("%.1f,%.1f", last, 98-v/cmp.Or(most, 1)*94))
	}
	end()
	if n := len(points); n > 0 && value(&points[n-1]) >= 0 {
		if c.Now = text(value(&points[n-1])); value(&points[n-1]) == 0 {
			c.Now = "none"
		}
	}
	return c
}
