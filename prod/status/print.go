package status

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"nova/core"
	"nova/core/keys"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/admin"
	"nova/prod/auditor"
	"nova/prod/meta"
)

// Print writes the status for people: one screen.
func (s *Status) Print(to io.Writer) error {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%s", strings.ToUpper(string(s.Verdict)))
	if s.ID != "" {
		fmt.Fprintf(&b, "   cluster %q (%s)", s.Name, s.ID)
	}
	fmt.Fprintf(&b, "   %s\n", human.Moment(s.At))
	for _, r := range s.Reasons {
		fmt.Fprintf(&b, "  ! %s\n", human.EscapeLine(r))
	}
	for _, note := range s.Usage.Notes {
		fmt.Fprintf(&b, "  note: %s\n", human.EscapeLine(note))
	}
	for _, p := range pausesOf(s.Pauses) {
		fmt.Fprintf(&b, "  ‖ %s\n", p)
	}
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	for i := range s.Etcd {
		if s.silent == ownMetastore { // The reason has said it all.
			break
		}
		label, text := s.metastoreName(), s.memberLine(&s.Etcd[i])
		if s.single { // Its user has not chosen the metastore, and may not know its name.
			label, text = "metastore", label+", "+text
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\n", head(i, label), text)
	}
	if s.Verdict != NoAnswer {
		s.printParts(w)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if s.Verdict != NoAnswer {
		fmt.Fprintf(&b, "\n%s\n", s.behind())
		if err := s.printDuties(&b); err != nil {
			return err
		}
		b.WriteByte('\n')
		if err := s.printSpace(&b); err != nil {
			return err
		}
		lines := append(s.usageLines(), s.userLines()...)
		if len(lines) > 0 {
			b.WriteByte('\n')
		}
		for _, line := range lines {
			fmt.Fprintf(&b, "%-14s%s\n", line.Name, line.Text)
		}
	}
	_, err := io.WriteString(to, human.Escape(b.String()))
	return err
}

// behind says how far behind the duties are.
func (s *Status) behind() string {
	last, due := Duty{}, int64(0)
	for _, d := range s.Duties {
		due += d.Due
		if d.Oldest > last.Oldest {
			last = d
		}
	}
	if due == 0 {
		return "No background work is past due."
	}
	markers := count(due, "task is", "tasks are")
	if last.Name == "" { // GC's markers and the hints for stars have no time.
		return markers + " past due."
	}
	return fmt.Sprintf("%s past due, the oldest for %s (%s).", markers, human.Rounded(last.Oldest), last.Name)
}

// head is the word that begins the first of several lines.
func head(i int, word string) string {
	if i > 0 {
		return ""
	}
	return word
}

func memberLine(m *meta.Member) string {
	if !m.Answers {
		return strings.TrimSpace(m.Name+" "+m.Address) + "  does not answer"
	}
	line := m.Name
	if m.Leads {
		line += ", the leader"
	}
	if m.Bytes == 0 {
		return line + ", size unknown: this etcd user may not call Status"
	}
	line += ", " + Bytes(m.InUse).String() + " in use"
	if m.Quota > 0 {
		line += " of " + Bytes(m.Quota).String()
	} else {
		line += ", quota unknown (each process goes by its --etcd-quota-mib)"
	}
	if len(m.Alarms) == 0 {
		line += ", no alarm"
	}
	return line
}

func (s *Status) printParts(w io.Writer) {
	_, _ = fmt.Fprintf(w, "format\t%s\nbackups\t%s\nundo\t%s\n", s.Format, s.metastoreBackupLine(), s.undoLine()) // The caller's Flush reports errors.
	_, _ = fmt.Fprintf(w, "scrub\t%s\nerasure\t%s\n", s.scrubLine(), s.erasureLine())
	if s.Cuts > 0 { // The rows do not say why a log has ended.
		_, _ = fmt.Fprintf(w, "restarts\t%s ended lately, as is normal when a server stops. If one has crashed, %s lists any records past the end\n",
			count(s.Cuts, "write-ahead log", "write-ahead logs"), s.spell.Command("nova lost ls --dropped"))
	}
	if line := s.copyLine(); line != "" {
		_, _ = fmt.Fprintf(w, "copy\t%s\n", human.EscapeLine(line))
	}
	for i, x := range s.Stores {
		_, _ = fmt.Fprintf(w, "%s\t%s  %s\n", head(i, "stores"), x.Name, strings.TrimSpace(x.State()+"  "+human.EscapeLine(x.Place)))
	}
	for _, class := range s.UnservedClasses {
		if !s.single { // It serves every class itself.
			_, _ = fmt.Fprintf(w, "classes\tno %s server runs: the other servers take the streams of that class\n", class)
		}
	}
	label := "servers"
	if s.single {
		label = "server"
	}
	servers := s.serverLines()
	for i, server := range servers {
		_, _ = fmt.Fprintf(w, "%s\t%s\n", head(i, label), human.EscapeLine(strings.TrimSpace(server.Name+"  "+server.Text)))
	}
	if len(servers) == 0 {
		_, _ = fmt.Fprintf(w, "%s\tnone\n", label)
	}
	for i, a := range s.auditorLines() {
		_, _ = fmt.Fprintf(w, "%s\t%s  %s\n", head(i, "auditors"), human.Quote(a.Name), a.Text)
	}
	if len(s.Auditors) == 0 && !s.single {
		_, _ = fmt.Fprintf(w, "auditors\tnone\n")
	}
}

// serverLines has a line for each star, to which it adds what the star's process says of itself. The
// running stars of a single server share one line without a name.
//
// Scripts count the lines that match "NAME +alive".
func (s *Status) serverLines() (lines []usageLine) {
	processes := slices.Clone(s.Servers)
	if s.single && len(processes) == 1 {
		lines = append(lines, usageLine{Text: processes[0].summaryAlone()})
		processes = nil
	}
	summarized := len(lines) > 0
	for i := range s.Stars {
		n := &s.Stars[i]
		if !isWorthALine(n) || (summarized && n.Alive) {
			continue
		}
		text := starLine(n, s.spell)
		if j := slices.IndexFunc(processes, func(p Server) bool { return p.Name == n.Name }); j >= 0 {
			text += "; " + processes[j].Summary()
			processes = slices.Delete(processes, j, j+1)
		}
		lines = append(lines, usageLine{n.Name, text})
	}
	for _, p := range processes {
		lines = append(lines, usageLine{p.Name, p.Summary()})
	}
	return lines
}

// auditorLines says how the auditors share their work. A single server has nobody to share it with.
//
// Scripts count the lines that match "NAME +holds".
func (s *Status) auditorLines() (lines []usageLine) {
	if s.single {
		return nil
	}
	all := 0
	for _, a := range s.Auditors {
		all += len(a.Shards)
	}
	for _, a := range s.Auditors {
		text := fmt.Sprintf("holds %d of the %d parts of every task queue", len(a.Shards), all)
		if len(a.Shards) == all {
			text = "holds all tasks of the background jobs"
		}
		lines = append(lines, usageLine{a.Name, text})
	}
	return lines
}

// isWorthALine leaves out the stars of which nothing is left to do.
func isWorthALine(n *admin.Node) bool {
	return n.Alive || n.ToAbsorb > 0 || n.ToTrim > 0 || n.Unsettled > 0
}

// starLine is what follows a star's name.
func starLine(n *admin.Node, spell remedy.Speller) string {
	line := n.State
	if len(n.Classes) > 0 {
		line += ", " + strings.Join(n.Classes, " and ")
	}
	if n.ConfiguredReplicas > 1 {
		line += ", " + replicasOf(n)
	}
	if !n.Alive && n.Unsettled > 0 {
		line += ". Any running server takes its streams, and the background job settle indexes what it has left in " +
			count(int64(n.Unsettled), "write-ahead log", "write-ahead logs")
		if !isOfServe(n.Name) {
			line += ". Start it again, or: " + spell.Command("nova node decommission") + " --star " + remedy.ShellWord(n.Name)
		}
	}
	return line
}

// isOfServe reports whether nova serve has named a star. It cannot take another name, and so would not
// start again after a decommission.
func isOfServe(star string) bool { return strings.HasPrefix(star, "serve-") }

func replicasOf(n *admin.Node) string {
	return fmt.Sprintf("%d of %d replicas", len(n.Replicas), n.ConfiguredReplicas)
}

// State says in a few words whether the store can be used.
func (s *Store) State() string {
	switch {
	case s.Retired:
		return "retired"
	case !s.Answers:
		return "NOT USABLE"
	}
	return "answers, and belongs to this cluster"
}

// shownDuties leaves out the idle duties of a single server.
func (s *Status) shownDuties() []Duty {
	return slices.DeleteFunc(slices.Clone(s.Duties), func(d Duty) bool { return s.single && d.State == Idle })
}

func (s *Status) printDuties(b io.Writer) error {
	duties := s.shownDuties()
	if len(duties) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "JOB\tSTATE\tDUE\tOLDEST\tDONE AN HOUR\tNEXT\tWHAT IT DOES")
	for i := range duties {
		d := &duties[i]
		oldest, rate, next := "-", "-", "-"
		if d.Oldest > 0 {
			oldest = human.Rounded(d.Oldest).String()
		}
		if d.PerHour > 0 {
			rate = fmt.Sprint(d.PerHour)
		}
		switch {
		case d.Due > 0 && d.Clear > 0:
			next = "clear in " + human.Rounded(d.Clear).String()
		case d.Next > 0:
			next = When(d.Next, s.At)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\t%s\n", d.Name, d.State, d.Due, oldest, rate, next, d.About)
	}
	return w.Flush()
}

func (s *Status) printSpace(b io.Writer) error {
	w := tabwriter.NewWriter(b, 0, 0, 2, ' ', 0)
	x := &s.Space
	about := ""
	if !x.Exact {
		about = "about "
	}
	_, _ = fmt.Fprintf(w, "live\t%s%s\tin compacted objects, and %s more in shared objects, to be compacted (sizes after compression, which lag behind appends)\n", about, Bytes(x.Settled), Bytes(x.InSlots))
	for i, g := range x.Garbage {
		size := Bytes(g.Bytes).String()
		if g.Bytes >= 0 {
			size = about + size
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s: %s\n", head(i, "garbage"), size, g.What, goes(&g, s.At))
	}
	if len(x.Garbage) == 0 {
		_, _ = fmt.Fprintf(w, "garbage\tnone\t\n")
	}
	if x.Stays > 0 {
		_, _ = fmt.Fprintf(w, "stays\t%s%s\tdead parts of objects that are mostly alive: not worth compacting\n", about, Bytes(x.Stays))
	}
	return w.Flush()
}

// goes says when garbage goes.
func goes(g *Garbage, now core.Ms) string {
	n := count(g.Objects, "object", "objects")
	if g.Late {
		return fmt.Sprintf("%s, gone once the job %s catches up", n, g.Duty)
	}
	if g.Last-g.First < 1000 {
		return fmt.Sprintf("%s, gone %s", n, When(g.First, now))
	}
	return fmt.Sprintf("%s, the first gone %s, the last %s", n, When(g.First, now), When(g.Last, now))
}

// pausesOf says what is paused, a line for all duties that were paused together.
func pausesOf(all []auditor.Pause) (lines []string) {
	for len(all) > 0 {
		first, names := all[0], []string{}
		all = slices.DeleteFunc(slices.Clone(all), func(p auditor.Pause) bool {
			together := p.Since == first.Since && p.By == first.By
			if together {
				names = append(names, p.Duty)
			}
			return together
		})
		what := strings.Join(names, ", ")
		if len(names) == keys.Queues {
			what = "all background jobs"
		}
		lines = append(lines, fmt.Sprintf("%s paused by %s until %s: %s", what, human.Quote(first.By), human.Moment(first.Until), human.Quote(first.Reason)))
	}
	return lines
}
