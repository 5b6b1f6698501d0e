package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/restore"
	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/s2"
)

// An operator and a tenant recover streams and basins as of two times, and abort recoveries, with a fault at any
// request. No open stream changes, a result opens only when it is whole, and nobody ends another's hold.
func TestSeedsOfRecoveries(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &recoverySeed{seedCluster: newSeedCluster(c), past: map[core.Ms]map[Name]content{}, closedBy: map[Name]daemon.Recovery{}}
		s.live()
		o := s.drawOrder()
		for i := range 4 {
			s.command(o, i > 0 && steptest.Pick(c, "aborts", false, true))
			switch steptest.Pick(c, "next", "the same", "another time", "another target", "another order") {
			case "another time":
				o.At = s.times[0] + s.times[1] - o.At
			case "another target":
				s.drawTarget(&o)
			case "another order":
				o = s.drawOrder()
			}
		}
		if !s.hasLoss && steptest.Pick(c, "the window passes", false, false, true) {
			s.acceptLossLate(o)
		}
	}))
}

var recoveredStreams = []string{tenantPrefix + "a", "b", tenantPrefix}

type recoverySeed struct {
	*seedCluster
	times    []core.Ms
	past     map[core.Ms]map[Name]content
	present  map[Name]content
	closedBy map[Name]daemon.Recovery // of streams, and of the basin that may be closed
	hasLoss  bool
}

func (s *recoverySeed) live() {
	s.hasLoss = steptest.Pick(s.Case, "a slot is lost", false, false, false, true, false)
	ctx, exists := s.Context(), map[string]bool{}
	for round := range 3 {
		for i, name := range recoveredStreams {
			stream := s.api.Stream(homeBasin, name)
			switch change := steptest.Pick(s.Case, name, "delete", "append", "none", "shorten"); {
			case change == "append" || round+i == 0:
				if !exists[name] {
					must(s, stream.Create(ctx, keeping(7200, 0)))
				}
				_, err := stream.Append(ctx, client.Batch{Records: []client.Record{client.Text(fmt.Sprint(name, round))}})
				must(s, err)
				exists[name] = true
			case change == "delete" && exists[name]:
				must(s, stream.Delete(ctx))
				exists[name] = false
			case change == "shorten" && exists[name]:
				_, err := stream.Configure(ctx, patchTo(keeping(3600, 0)))
				must(s, err)
			}
		}
		if s.hasLoss && (round == 2 || round == 0 && steptest.Pick(s.Case, "backs up", true, false)) {
			s.backUp()
		}
		s.times, s.present = append(s.times, core.Ms(moment().UnixMilli())), s.contents()
		s.past[s.times[round]] = s.present
	}
}

// drawOrder returns one with whole names.
func (s *recoverySeed) drawOrder() daemon.Recovery {
	stream := steptest.Pick(s.Case, "of", recoveredStreams[0], "", "b")
	o := daemon.Recovery{Basin: homeBasin, At: s.times[s.Below("time", 2)], Stream: stream}
	if o.Stream == "" {
		o.Prefix = steptest.Pick(s.Case, "prefix", "", tenantPrefix)
	}
	s.drawTarget(&o)
	return o
}

func (s *recoverySeed) drawTarget(o *daemon.Recovery) {
	if o.Stream == "" {
		o.ToBasin = steptest.Pick(s.Case, "into", newBasin, homeBasin)
	} else {
		o.ToBasin, o.ToStream = homeBasin, steptest.Pick(s.Case, "into", tenantPrefix+"result", o.Stream, tenantPrefix+"second")
	}
}

// recoveryRun is one command, and what it has found.
type recoveryRun struct {
	Recovery
	order    daemon.Recovery
	byTenant bool
	mayFail  bool
	before   map[Name]content
	held     []daemon.Recovery
}

func (s *recoverySeed) command(o daemon.Recovery, aborts bool) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	r, over, token := &recoveryRun{order: o, before: s.present, held: s.holds()}, s.link, ""
	over.fault = drawFault(s.Case, interrupt)
	if !aborts && steptest.Pick(s.Case, "cannot finish", len(r.held) == 0, false, len(r.held) < 2) {
		over.refuses = rule{steptest.Pick(s.Case, "refused", "POST /v1/streams/", "PATCH", ""), s2.CodeAuthn}
	}
	r.Config, r.From, r.To, r.At, r.Prefix, r.HoldFor = s.config, sourceOf(o), targetOf(o), timeOf(o.At), o.Prefix, time.Hour
	r.byTenant = steptest.Pick(s.Case, "by the tenant", false, true) && o.ToBasin == homeBasin &&
		strings.HasPrefix(o.Prefix+o.Stream, tenantPrefix)
	if r.byTenant {
		token, r.Prefix = s.tenant, steptest.Pick(s.Case, "typed prefix", "", tenantPrefix)
		r.From.Stream, r.To.Stream = strings.TrimPrefix(o.Stream, tenantPrefix), strings.TrimPrefix(o.ToStream, tenantPrefix)
	}
	if s.hasLoss {
		r.Config, r.AcceptLoss = s.withoutASlot(), steptest.Pick(s.Case, "accepts loss", false, true)
	}
	room := steptest.Pick(s.Case, "room", 1<<20, 1<<20, 1<<20, 0, 1<<20)
	r.OnPhase, r.OnCreated, r.OnWarning = func(restore.Phase) {}, func(Name) {}, func(text string) { s.Log(text) }
	r.Connect = func(options ...client.Option) (*client.Client, error) {
		disk := smallDisk{RoundTripper: over, room: room}
		return client.New("server.invalid", append(options, client.Over(disk), client.Token(token))...)
	}
	var err error
	judge := s.judgeRun
	if aborts {
		switch steptest.Pick(s.Case, "by", "order", "source", "target", "both") {
		case "both":
			r.At = time.Time{}
		case "source":
			r.At, r.To = time.Time{}, Name{}
		case "target":
			r.At, r.From = time.Time{}, r.To
		}
		judge, err = s.judgeAbort, r.Abort(ctx, r.OnWarning)
	} else {
		_, err = r.Run(ctx)
	}
	time.Sleep(100 * time.Millisecond) // What an interrupted command has sent lands.
	r.mayFail = over.fault.mayFail() || over.refuses.code != "" || room == 0 && errors.Is(err, ErrNoRoom)
	s.present = s.contents()
	s.Logf("%+v, abort: %t, ends with %v\nfrom %+v\nto   %+v", o, aborts, err, r.before, s.present)
	for name, had := range r.before {
		if has, exists := s.present[name]; !had.closed && (has != had || !exists) || !exists && !aborts {
			s.Fatalf("%s has changed", name)
		}
	}
	judge(r, err)
}

// acceptLossLate repeats an order after the undo window, when holds may have ended. A result opens short only if no
// hold keeps its source, and it keeps what it had.
func (s *recoverySeed) acceptLossLate(o daemon.Recovery) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	if steptest.Pick(s.Case, "the holds end", true, false) {
		all, err := s.on.Holds(ctx)
		must(s, err)
		for _, h := range all {
			must(s, s.on.EndHold(ctx, h))
		}
	}
	s.backUp()
	time.Sleep(time.Duration(s.config.Dials.ReadGrace) * time.Millisecond)
	s.backUp()
	r, over, held := Recovery{Config: s.config, From: sourceOf(o), To: targetOf(o), At: timeOf(o.At), Prefix: o.Prefix, AcceptLoss: true}, s.link, s.holds()
	over.fault = drawFault(s.Case, interrupt)
	r.OnPhase, r.OnCreated, r.OnWarning = func(restore.Phase) {}, func(Name) {}, func(text string) { s.Log(text) }
	r.Connect = func(options ...client.Option) (*client.Client, error) {
		return client.New("server.invalid", append(options, client.Over(over))...)
	}
	_, err := r.Run(ctx)
	time.Sleep(100 * time.Millisecond)
	present := s.contents()
	s.Logf("%+v, late, ends with %v\nfrom %+v\nto   %+v", o, err, s.present, present)
	for name, had := range s.present {
		has, exists := present[name]
		by := s.closedBy[name]
		whole := s.past[by.At][Name{by.Basin, cmp.Or(by.Stream, name.Stream)}].records
		switch {
		case !exists || (!had.closed && has != had):
			s.Fatalf("%s has changed", name)
		case !had.closed:
		case has.closed && by == o && !over.fault.mayFail():
			s.Fatalf("%s stays closed", name)
		case !has.closed && (!strings.HasPrefix(whole, has.records) || (has.records != whole && slices.Contains(held, by))):
			s.Fatalf("%s is opened with %+v, of %q", name, has, whole)
		}
	}
}

// isSamePast reports whether two orders append the same records to a stream.
func isSamePast(a, b daemon.Recovery) bool { return a.At == b.At && sourceOf(a) == sourceOf(b) }

func (s *recoverySeed) judgeRun(r *recoveryRun, err error) {
	o, wanted := r.order, map[Name]content{}
	for name, had := range s.past[o.At] {
		if name == sourceOf(o) ||
			o.Stream == "" && strings.HasPrefix(name.Stream, o.Prefix) && (!r.byTenant || name.Stream != tenantPrefix) {
			wanted[Name{o.ToBasin, cmp.Or(o.ToStream, name.Stream)}] = content{records: had.records}
		}
	}
	opened := 0
	for name, has := range s.present {
		had, existed := r.before[name]
		switch want, isWanted := wanted[name]; {
		case existed && has == had:
		case !isWanted || existed && !isSamePast(s.closedBy[name], o):
			s.Fatalf("%s is not this recovery's", name)
		case has.closed:
			s.closedBy[name] = o
		case has != want && !r.AcceptLoss && (!s.hasLoss || !existed): // An earlier run may have accepted the loss.
			s.Fatalf("%s is opened with %+v, want %+v", name, has, want)
		default:
			opened++
		}
	}
	earlier, isTaken := s.closedBy[Name{Basin: o.ToBasin}]
	isTaken = isTaken && !isSamePast(earlier, o)
	if isTaken {
		s.closedBy[targetOf(o)] = daemon.Recovery{} // Either may have created it.
	} else if o.ToBasin == newBasin {
		s.closedBy[targetOf(o)] = o
	}
	for name, want := range wanted {
		had, existed := r.before[name]
		isTaken = isTaken || had.closed && !isSamePast(s.closedBy[name], o) ||
			existed && !had.closed && !strings.HasPrefix(had.records, want.records)
		if has := s.present[name]; err == nil && (has.closed || !s.hasLoss && !strings.HasPrefix(has.records, want.records)) {
			s.Fatalf("a success leaves %s as %+v, want %+v", name, has, want)
		}
	}
	if err != nil && !r.mayFail && !isTaken && len(wanted) > 0 && !s.hasLoss {
		s.Fatal("the recovery fails without an obstacle")
	}
	for _, p := range r.Policies {
		opened -= p.Streams
	}
	held := s.holds()
	hasHold := slices.ContainsFunc(held, func(h daemon.Recovery) bool { return h == o || h.Provisional && h.At == o.At })
	if err == nil && !r.mayFail && (slices.Contains(held, o) || opened != 0) || errors.As(err, new(*Unfinished)) && !hasHold {
		s.Fatalf("the holds are %+v, and the dropped policies %+v", held, r.Policies)
	}
	for _, h := range r.held {
		isUseless := err == nil && sourceOf(h) == sourceOf(o) && h.Prefix == o.Prefix && (h.At == o.At || targetOf(h) == targetOf(o))
		if !slices.Contains(held, h) && !isUseless && h != o && !h.Provisional {
			s.Fatalf("the hold %+v has ended", h)
		}
	}
}

func (s *recoverySeed) judgeAbort(r *recoveryRun, err error) {
	o, held := r.order, s.holds()
	isMeant := func(h daemon.Recovery) bool {
		switch {
		case r.To == Name{}:
			return sourceOf(h) == sourceOf(o)
		case r.At.IsZero():
			return h.ToBasin == o.ToBasin && (r.From == r.To || sourceOf(h) == sourceOf(o))
		}
		return isSamePast(h, o) && targetOf(h) == targetOf(o)
	}
	for name := range r.before {
		_, exists := s.present[name]
		isNamed := strings.HasPrefix(name.Stream, o.Prefix) && (r.To.Stream == "" || name == targetOf(o))
		isOwn := r.before[name].closed && s.closedBy[name] == o && slices.Contains(r.held, o) &&
			(!r.byTenant || name.Stream != tenantPrefix)
		if !exists && (!isMeant(s.closedBy[name]) || !isNamed) || exists && isOwn && !slices.Contains(held, o) {
			s.Fatalf("%s of %+v exists: %t", name, s.closedBy[name], exists)
		}
	}
	for _, h := range r.held {
		if stays := slices.Contains(held, h); !stays && !isMeant(h) || stays && h == o && (err == nil || !r.mayFail) {
			s.Fatalf("the hold %+v stays: %t", h, stays)
		}
	}
}
