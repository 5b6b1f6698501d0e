package status

import (
	"encoding/json"
	"fmt"
	"html/template"
	"regexp"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/internal/human"
	"nova/prod/cluster"
	"nova/prod/meta"
)

func nowMs() core.Ms { return cluster.WallClock() }

// statusView is a status as the page shows it.
type statusView struct {
	*Status
	Single   bool
	Pauses   []string
	Backups  string
	Copy     string
	Scrub    string
	Charts   []chart
	Clients  []chart
	Usage    []usageLine
	Duties   []Duty
	Servers  []usageLine
	Auditors []usageLine
}

func viewOf(s *Status, points []point) statusView {
	v := statusView{Status: s, Backups: s.metastoreBackupLine(), Copy: s.copyLine(), Pauses: pausesOf(s.Pauses), Usage: s.usageLines(), Charts: []chart{
		chartOf("Garbage, waiting to be deleted", points, s.At, func(p *point) float64 { return p.garbage }, func(v float64) string { return Bytes(v).String() }),
		chartOf("Oldest work that is due", points, s.At, func(p *point) float64 { return p.lag }, func(v float64) string { return human.Rounded(v).String() }),
		chartOf(s.metastoreName()+" in use", points, s.At, func(p *point) float64 { return p.etcd }, func(v float64) string { return Bytes(v).String() }),
		chartOf("S3 requests a second", points, s.At, func(p *point) float64 { return p.requests }, func(v float64) string { return fmt.Sprintf("%.1f", v) }),
	}}
	if s.Copy.OneDisk { // It sends no requests to S3.
		v.Charts[len(v.Charts)-1] = chartOf("Free on the disk", points, s.At, func(p *point) float64 { return p.diskFree }, func(v float64) string { return Bytes(v).String() })
	}
	v.Scrub = s.scrubLine()
	v.Clients = clientCharts(points, s.At)
	v.Single, v.Duties, v.Servers, v.Auditors = s.single, s.shownDuties(), s.serverLines(), s.auditorLines()
	return v
}

// words are what the page's parts say things with: the words of the commands.
var words = template.FuncMap{
	"ago":    func(at core.Ms, now human.Moment) string { return ago(at, core.Ms(now)) },
	"bytes":  func(n int64) string { return Bytes(n).String() },
	"clock":  func(at core.Ms) string { return time.UnixMilli(int64(at)).UTC().Format("15:04:05") + " UTC" },
	"goes":   func(g Garbage, now core.Ms) string { return goes(&g, now) },
	"json":   func(v any) (string, error) { b, err := json.Marshal(v); return string(b), err },
	"linked": linked,
	"member": func(s *Status, m meta.Member) string { return s.memberLine(&m) },
	"meta":   (*Status).metastoreName,
	"moment": func(at core.Ms) string { return human.Moment(at).String() },
	"short":  short,
	"span":   func(n core.Ms) string { return human.Rounded(n).String() },
	"when":   When,
	"number": number,
	"limits": limitLines,
	"by":     refusedBy,
	"count":  func(n int64) string { return number(uint64(n)) },
	"class":  func(v any) string { return strings.ReplaceAll(fmt.Sprint(v), " ", "-") },
}

// number writes a number with a blank between thousands.
func number(n uint64) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

var zeros = regexp.MustCompile(`\b0{3,}([0-9a-f])`)

// short leaves out the zeros with which numbers begin in keys. It is for the eye alone.
func short(key string) string { return zeros.ReplaceAllString(key, "$1") }

// word is a part of a text. Asks: the console can explain it.
type word struct {
	Text string
	Asks bool
}

// linked finds the keys of objects and markers in a text.
func linked(text string) (all []word) {
	for i, w := range strings.SplitAfter(text, " ") {
		key := strings.TrimRight(w, " ,:")
		asks := slices.ContainsFunc([]string{"chain/", "data/", "due/", "sched/", "park/"}, func(p string) bool { return strings.HasPrefix(key, p) })
		if asks {
			all = append(all, word{key, true}, word{w[len(key):], false})
		} else if i > 0 && !all[len(all)-1].Asks {
			all[len(all)-1].Text += w
		} else {
			all = append(all, word{w, false})
		}
	}
	return all
}
