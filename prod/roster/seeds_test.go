package roster

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/steptest"
)

// Servers of a cluster and of a copy of its metastore start at a few addresses, lose their rows, and forward
// requests. None passes between the two, and each passes between servers that have their rows.
func TestSeedsOfForwardedRequests(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		type server struct {
			*Roster
			table int
		}
		tables, urls := []table{{rows: map[string]core.Row{}}}, []string{"http://a.invalid", "http://b.invalid", "http://c.invalid"}
		servers, started := map[string]server{}, 0
		hasRow := func(s server) bool { return tables[s.table].rows[processKey(s.config.ID)].Val != "" }
		start := func(url string) {
			in := c.Below("metastore", len(tables))
			maps.DeleteFunc(tables[in].rows, func(_ string, row core.Row) bool { return strings.Contains(row.Val, url) })
			started++
			servers[url] = server{tables[in].start(fmt.Sprint("p", started), url), in}
		}
		for _, url := range urls {
			start(url)
		}
		tables = append(tables, table{rows: maps.Clone(tables[0].rows)})
		c.Step("forward", 6, func() {
			time.Sleep(time.Millisecond)
			i := c.Below("to", 3)
			to, from := servers[urls[i]], servers[urls[(i+1+c.Below("from", 2))%3]]
			isCurrent := steptest.Pick(c, "has read the rows", true, false) && from.Refresh(c.Context()) == nil
			request, answer := httptest.NewRequest(http.MethodGet, "/?a=b", nil), http.Header{}
			from.Identify(request, urls[i])
			sent, err := request.Clone(c.Context()), to.Admit(c.Context(), request.Header)
			c.Trace(fmt.Sprint(sent.URL, sent.Header, err))
			mustPass := from.table == to.table && isCurrent && hasRow(from) && hasRow(to)
			if err == nil && from.table != to.table || err != nil && mustPass {
				c.Fatalf("from metastore %d to %d, %v gets %v", from.table, to.table, request.Header, err)
			} else if err != nil {
				return
			}
			to.Accept(request, answer)
			own := from.CheckAnswer(&http.Response{StatusCode: http.StatusBadRequest, Header: answer, Request: sent})
			unsigned := from.CheckAnswer(&http.Response{StatusCode: http.StatusBadRequest, Request: sent})
			if request.URL.RawQuery != "a=b" || len(answer) > 0 || own != nil || mustPass && unsigned == nil {
				c.Fatalf("%s is answered with %v: %v; by another program: %v", request.URL, answer, own, unsigned)
			}
		})
		c.Step("restart", 2, func() { start(steptest.Pick(c, "at", urls...)) })
		c.Pauses(2, time.Second, 2*rememberFor)
		c.Step("lose a lease", 1, func() {
			s := servers[steptest.Pick(c, "at", urls...)]
			delete(tables[s.table].rows, processKey(s.config.ID))
			delete(tables[s.table].rows, keys.Star(s.config.ID))
		})
		watch := steptest.NewWatch(c, servers[urls[0]].Roster, "Config", "Process", "outcomes",
			"Roster.others", "Roster.listed", "Roster.known", "Roster.answered", "Roster.rowless")
		c.Run(func() {})
		for _, url := range urls {
			s := servers[url]
			for range 2 {
				time.Sleep(2 * rememberFor)
				if err := s.Refresh(c.Context()); err != nil {
					c.Fatal(err)
				}
			}
			if len(s.known) > len(urls) {
				c.Fatalf("a roster must forget the processes that have gone: it knows %d", len(s.known))
			}
			watch.CheckAsNew(s.Roster)
		}
	}))
}

// Each process in trouble is reported once, unless it stops, and so is a setting in which the others differ.
func TestSeedsOfProblems(t *testing.T) {
	troubles := map[string]Process{
		"": {Written: -staleAfter}, "has not reported": {Written: -staleAfter - 1}, "has stepped aside": {Aside: "of a peer"},
		"cannot use the bucket b": {Failing: []string{"b"}}, "each read of the metastore": {Slow: true},
		"fails requests": {Failures: "all"},
	}
	rapid.Check(t, func(t *rapid.T) {
		var all []Process
		var want []string
		values := map[string]bool{}
		for _, trouble := range rapid.SliceOfN(rapid.SampledFrom(slices.Sorted(maps.Keys(troubles))), 0, 4).Draw(t, "troubles") {
			m, value := troubles[trouble], rapid.SampledFrom([]string{"a", "b"}).Draw(t, "value")
			m.Stopping, m.Settings = rapid.Bool().Draw(t, "stops"), map[string]string{"flag": value}
			all = append(all, m)
			if !m.Stopping {
				want, values[value] = append(want, trouble), true
			}
		}
		if len(values) > 1 {
			want = append(want, "servers differ in --flag")
		}
		want = slices.DeleteFunc(want, func(text string) bool { return text == "" })
		if got := Problems(all, 0); !slices.EqualFunc(got, want, strings.Contains) {
			t.Fatalf("the problems are %q, want %q", got, want)
		}
	})
}
