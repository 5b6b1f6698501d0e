package status

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"nova/core"
	"nova/core/keys"
	"nova/internal/human"
	"nova/prod/auditlog"
)

// Deletions is what the auditors deleted since a time, as far as their diaries reach.
type Deletions struct {
	Since  core.Ms              `json:"since_ms"`
	Begins core.Ms              `json:"diaries_begin_ms"` // 0: the diaries are empty
	All    []auditlog.Deletions `json:"deletions"`        // the newest first
}

// Print writes the sum of each duty, and, if all is set, everything by name.
func (d *Deletions) Print(to io.Writer, all bool) error {
	var objects [keys.Queues]int64
	var last [keys.Queues]core.Ms
	streams := map[bool]int{} // by whether a client is known to have deleted them
	for i := range d.All {
		e := &d.All[i]
		if q, ok := auditlog.ParseQueue(e.Duty); ok {
			objects[q] += e.Objects
			last[q] = max(last[q], e.At)
		}
		streams[true] += len(e.ByClient)
		streams[false] += len(e.Streams) - len(e.ByClient)
	}
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "JOB\tOBJECTS\tLAST\tWHY")
	for q := range keys.Queue(keys.Queues) {
		if objects[q] > 0 {
			_, _ = fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", q, objects[q], human.Moment(last[q]), reasonOf(q.String()))
		}
	}
	for _, client := range []bool{true, false} {
		if n := int64(streams[client]); n > 0 {
			_, _ = fmt.Fprintf(w, "teardown\t%s\t%s\teach had been deleted %s\n", count(n, "stream", "streams"), human.Moment(last[keys.Teardown]), deletedBy(client))
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if all {
		d.printNames(to)
	}
	if d.Begins == 0 {
		_, _ = fmt.Fprintln(to, "the audit logs are empty: no auditor has deleted anything lately")
	} else if d.Begins > d.Since {
		_, _ = fmt.Fprintf(to, "the audit logs reach back only to %s\n", human.Moment(d.Begins))
	}
	return nil
}

func (d *Deletions) printNames(to io.Writer) {
	for i := range d.All {
		e := &d.All[i]
		for _, name := range e.Streams {
			_, _ = fmt.Fprintf(to, "%s  %s  stream %s, deleted %s\n", human.Moment(e.At), e.Duty, human.Quote(name), deletedBy(slices.Contains(e.ByClient, name)))
		}
		for _, k := range e.Keys {
			until := ""
			if k.Last != "" {
				until = " to " + k.Last
			}
			_, _ = fmt.Fprintf(to, "%s  %s  %s%s\n", human.Moment(e.At), e.Duty, k.First, until)
		}
	}
}
