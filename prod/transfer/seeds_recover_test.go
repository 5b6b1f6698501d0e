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
	corerestore "nova/core/restore"
	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/restore"
	"nova/prod/s2"
)

// An operator and a tenant recover streams and basins as of two times, and abort recoveries, with a fault at any
// request. No open stream changes, a result opens only when it is whole, and nobody ends another's hold.
func TestSeedsOfRecoveries(t *testing.T) {
	coverage := steptest.Cover(t, keptPartial)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &recoverySeed{seedCluster: newSeedCluster(c), past: map[core.Ms]map[Name]content{}, closedBy: map[Name]restore.Recovery{}}
		s.coverage = coverage
		s.live()
		o := s.drawOrder()
		var ordered []restore.Recovery
		for i := range 1 + c.Below("further commands", 4) {
			s.command(o, i > 0 && steptest.Pick(c, "aborts", false, true))
			ordered = append(ordered, o)
			switch steptest.Pick(c, "next", "the same", "another time", "another target", "another order") {
			case "another time":
				o.At = s.times[0] + s.times[1] - o.At
			case "another target":
				s.drawTarget(&o)
			case "another order":
				o = s.drawOrder()
			}
		}
		if !s.hasLoss && len(s.holds()) > 0 {
			s.repeatLate(ordered[c.Below("the order", len(ordered))])
		}
	}))
}

const keptPartial = "a result is opened without its source"

var recoveredStreams = []string{tenantPrefix + "a", "b", tenantPrefix}

type recoverySeed struct {
	*seedCluster
	times    []core.Ms
	past     map[core.Ms]map[Name]content
	present  map[Name]content
	closedBy map[Name]restore.Recovery // of streams, and of the basin that may be closed
	hasLoss  bool
	lostSlot string
	coverage *steptest.Coverage
}

func (s *recoverySeed) live() {
	s.hasLoss = steptest.Pick(s.Case, "a slot is lost", false, true, false)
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
		if s.hasLoss && round == 1 {
			s.loseSlot()
		}
		if s.hasLoss && (round == 2 || round == 0 && steptest.Pick(s.Case, "backs up", true, false)) {
			s.backUp()
		}
		s.times, s.present = append(s.times, core.Ms(moment().UnixMilli())), s.contents()
		s.past[s.times[round]] = s.present
	}
}

// loseSlot may let a whole pipeline of slots follow, which shows without a backup that the lost one was committed.
func (s *recoverySeed) loseSlot() {
	s.lostSlot = s.drawSlot()
	if steptest.Pick(s.Case, "many slots follow", true, false) {
		stream := s.api.Stream(homeBasin, "later")
		must(s, stream.Create(s.Context(), keeping(7200, 0)))
		for range 40 {
			_, err := stream.Append(s.Context(), client.Batch{Records: []client.Record{client.Text("")}})
			must(s, err)
		}
	}
}

// drawOrder returns one with whole names.
func (s *recoverySeed) drawOrder() restore.Recovery {
	stream := steptest.Pick(s.Case, "of", recoveredStreams[0], "", "b")
	o := restore.Recovery{Basin: homeBasin, At: s.times[1-s.Below("earlier", 2)], Stream: stream}
	if o.Stream == "" {
		o.Prefix = steptest.Pick(s.Case, "prefix", "", tenantPrefix)
	}
	s.drawTarget(&o)
	return o
}

func (s *recoverySeed) drawTarget(o *restore.Recovery) {
	if o.Stream == "" {
		o.ToBasin = steptest.Pick(s.Case, "into", newBasin, homeBasin)
	} else {
		o.ToBasin, o.ToStream = homeBasin, steptest.Pick(s.Case, "into", tenantPrefix+"result", o.Stream, tenantPrefix+"second")
	}
}

// recoveryRun is one command, and what it has found.
type recoveryRun struct {
	Recovery
	order     restore.Recovery
	byTenant  bool
	mayFail   bool
	lacksRoom bool
	before    map[Name]content
	held      []restore.Recovery
}

func (s *recoverySeed) command(o restore.Recovery, aborts bool) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	r, over, token := &recoveryRun{order: o, before: s.present, held: s.holds()}, s.link, ""
	over.fault = drawFault(s.Case, interrupt)
	if !aborts && steptest.Pick(s.Case, "cannot finish", len(r.held) == 0, false, len(r.held) < 2) {
		over.refuses = rule{steptest.Pick(s.Case, "refused", "POST /v1/streams/", "PATCH", ""), s2.CodeAuthn}
	}
	r.Config, r.From, r.To, r.At, r.Prefix, r.HoldFor = s.config, sourceOf(o), targetOf(o), timeOf(o.At), o.Prefix, steptest.Pick(s.Case, "hold", time.Hour, 2*time.Hour)
	r.byTenant = steptest.Pick(s.Case, "by the tenant", false, true) && o.ToBasin == homeBasin &&
		strings.HasPrefix(o.Prefix+o.Stream, tenantPrefix)
	if r.byTenant {
		token, r.Prefix = s.tenant, steptest.Pick(s.Case, "typed prefix", "", tenantPrefix)
		r.From.Stream, r.To.Stream = strings.TrimPrefix(o.Stream, tenantPrefix), strings.TrimPrefix(o.ToStream, tenantPrefix)
	}
	if s.hasLoss {
		r.Config, r.AcceptLoss = s.without(s.lostSlot), steptest.Pick(s.Case, "accepts loss", false, true)
	}
	left := steptest.Pick(s.Case, "left", "", "room=99999&quota=99999", "room=99999", "quota=99999")
	r.lacksRoom = s.Below("lacks room", 6) == 3
	if r.lacksRoom {
		left = steptest.Pick(s.Case, "of", "room=0&", "quota=0&") + left
	}
	r.Cluster, r.AnyCluster = steptest.Pick(s.Case, "cluster", "", "test"), steptest.Pick(s.Case, "any cluster", false, true)
	r.OnPhase, r.OnCreated, r.OnWarning = func(corerestore.Phase) {}, func(Name) {}, func(text string) { s.Log(text) }
	r.Connect = func(options ...client.Option) (*client.Client, error) {
		return client.New("server.invalid", append(options, client.Over(limitedServer{over, left}), client.Token(token))...)
	}
	steptest.Options(s.coverage, s.Case, &r.Recovery, "Config", "Key", "Policies", "Partial") // TestSeedsOfTransfers has keys.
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
	r.mayFail = over.fault.mayFail() || over.refuses.code != "" || (r.lacksRoom && (errors.Is(err, ErrNoRoom) || errors.Is(err, ErrNoQuota)))
	s.present = s.contents()
	s.Logf("%+v, abort: %t, ends with %v\nfrom %+v\nto   %+v", o, aborts, err, r.before, s.present)
	for name, had := range r.before {
		if has, exists := s.present[name]; !had.closed && (has != had || !exists) || !exists && !aborts {
			s.Fatalf("%s has changed", name)
		}
	}
	judge(r, err)
}

// repeatLate repeats an order before and after the undo window has passed, when holds may have ended.
func (s *recoverySeed) repeatLate(o restore.Recovery) {
	ctx := s.Context()
	s.repeat(o, false)
	if steptest.Pick(s.Case, "the holds end", true, false) {
		all, err := restore.Holds(ctx, s.on.Buckets)
		must(s, err)
		for _, h := range all {
			must(s, restore.EndHold(ctx, s.on.Buckets, h))
		}
	}
	time.Sleep(time.Duration(2*s.config.Dials.Skew) * time.Millisecond) // By any clock, the results are older than the backup.
	s.backUp()
	time.Sleep(time.Duration(s.config.Dials.ReadGrace) * time.Millisecond)
	s.backUp()
	s.repeat(o, true)
	s.repeat(o, true)
}

// repeat may name a time that was never kept. A result opens short only if the loss is accepted and its source is gone,
// and it keeps what it had.
func (s *recoverySeed) repeat(o restore.Recovery, isLate bool) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	r, over, held := Recovery{Config: s.config, From: sourceOf(o), To: targetOf(o), At: timeOf(o.At), Prefix: o.Prefix}, s.link, s.holds()
	r.AcceptLoss = steptest.Pick(s.Case, "accepts loss", true, false, true)
	isMistyped := !isLate || steptest.Pick(s.Case, "a wrong time", false, true)
	if isMistyped {
		r.At = r.At.Add(-time.Hour)
	}
	over.fault = drawFault(s.Case, interrupt)
	r.OnPhase, r.OnCreated, r.OnWarning = func(corerestore.Phase) {}, func(Name) {}, func(text string) { s.Log(text) }
	r.Connect = func(options ...client.Option) (*client.Client, error) {
		return client.New("server.invalid", append(options, client.Over(over))...)
	}
	_, err := r.Run(ctx)
	time.Sleep(100 * time.Millisecond)
	present := s.contents()
	s.Logf("%+v, late, ends with %v\nfrom %+v\nto   %+v", o, err, s.present, present)
	s.coverage.Event(s.Case, keptPartial, r.Partial)
	if r.Partial && (!isLate || !r.AcceptLoss) {
		s.Fatal("nothing may be given up unless its source is gone, and the loss is accepted")
	}
	if err == nil && o.Stream == "" && s.closedBy[targetOf(o)] == o { // Its basin is open.
		must(s, s.api.Stream(o.ToBasin, fmt.Sprint("new", len(present))).Create(s.Context(), s2.StreamConfig{}))
		present = s.contents()
	}
	for name, has := range present {
		if _, existed := s.present[name]; has.closed && !existed {
			s.closedBy[name] = o
		}
	}
	mustOpen := isLate && r.AcceptLoss && !over.fault.mayFail() && (!isMistyped || len(held) == 0)
	defer func() { s.present = present }()
	for name, had := range s.present {
		has, exists := present[name]
		by := s.closedBy[name]
		whole := s.past[by.At][Name{by.Basin, cmp.Or(by.Stream, name.Stream)}].records
		switch {
		case !exists || (!had.closed && has != had):
			s.Fatalf("%s has changed", name)
		case !had.closed:
		case has.closed && by == o && mustOpen:
			s.Fatalf("%s stays closed", name)
		case !has.closed && (!strings.HasPrefix(whole, has.records) || (has.records != whole && (slices.Contains(held, by) || !isLate || !r.AcceptLoss))):
			s.Fatalf("%s is opened with %+v, of %q", name, has, whole)
		}
	}
}

// isSamePast reports whether two orders append the same records to a stream.
func isSamePast(a, b restore.Recovery) bool { return a.At == b.At && sourceOf(a) == sourceOf(b) }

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
		case r.lacksRoom && !existed && !s.hasLoss:
			s.Fatalf("a recovery that does not fit must change nothing: it creates %s", name)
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
		s.closedBy[targetOf(o)] = restore.Recovery{} // Either may have created it.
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
	hasHold := slices.ContainsFunc(held, func(h restore.Recovery) bool { return h == o || (h.Provisional && h.At == o.At) })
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
	isMeant := func(h restore.Recovery) bool {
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
