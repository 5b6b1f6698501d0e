package server

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/mirror"
	"nova/prod/store"
)

// An operator copies, moves, restores, rehearses and rolls back, and gives any metastore any bucket. One request of
// each command may fail, hang or lose its reply. The judge goes by what the operator has done, never by marks:
//  1. A right start works, with every record, whatever was tried before.
//  2. A wrong start is refused, changes nothing, and names the remedy.
//  3. A copy that succeeds has every acknowledged record, or says that the metastore has not confirmed that.
//  4. A copy or a replica with issued tokens is restored only with a choice, which an interruption does not lose. Any
//     other start keeps exactly the tokens that were not revoked, whatever its flags.
//  5. --accept-loss accepts the loss at hand, and no later one.
func TestSeedsOfHistories(t *testing.T) {
	tier.Long(t)
	coverage := steptest.Cover(t, "a move", "a restored copy", "a wrong start", "a wrong copy", "an unconfirmed copy", "an unattended recovery", "a fault",
		"a revocation after a copy, and its restore", "a restored replica", "an interrupted restore of a copy",
		"a move with tokens", "a takeover with tokens, and revoke left in the unit", "an own restore with tokens, and revoke left in the unit",
		"a loss at hand, with --accept-loss", "a later loss, with --accept-loss left in the unit")
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		h := newHistory(t, c)
		h.note = func(event string) { coverage.Event(c, event, true) }
		defer func() { h.end(true) }()
		h.create()
		steps := map[string]func(){
			"move": h.move, "restore a copy": h.restoreCopy, "rehearse": h.rehearse, "roll back": h.rollBack, "take over": h.takeOver,
			"copy": func() { h.copy(h.last, h.last.home) }, "copy any": h.copyAny, "start any": h.startAny, "append": h.append, "stop": h.stop,
			"restore a replica": h.restoreReplica, "lose again": h.loseAgain,
		}
		for range 4 {
			steps[steptest.Pick(c, "step", "move", "copy any", "restore a copy", "start any", "rehearse", "roll back", "copy", "take over",
				"restore a replica", "lose again", "append", "stop")]()
		}
		h.start(h.last, h.last.home)
	}))
}

// A run is the time from one start of a server to its end. Each has its own number.

// modelBucket is a bucket, and what the operator has done to it.
type modelBucket struct {
	name    string
	objects objects
	records []string // that were acknowledged on it, or on its source before it was copied
	run     int      // the last whose records it has

	tokens, revoked []string // the ids of those that were issued
	hasLeftFlag     bool     // a server has served with --accept-loss, and none on a directory without it since
	isReplica       bool     // another tool has made it, and no server has used it
	isTaken         bool     // it is a copy whose restore was interrupted

	isCopy  bool         // no server has used it
	stopped bool         // it was copied after the end of that run
	source  *modelBucket // nil for a duplicate
}

// isAdoptableBy reports whether a metastore may move to the bucket.
func (b *modelBucket) isAdoptableBy(m *modelMetastore) bool {
	return b.isCopy && b.stopped && b.run == m.run
}

func (h *history) newBucket() *modelBucket {
	h.buckets = append(h.buckets, &modelBucket{name: fmt.Sprint("bucket-", len(h.buckets)), objects: objects{}})
	return h.buckets[len(h.buckets)-1]
}

func (h *history) duplicate(of *modelBucket) *modelBucket {
	b := h.newBucket()
	b.objects, b.records, b.run, b.isCopy, b.stopped = maps.Clone(of.objects), of.records, of.run, true, of.stopped
	b.tokens, b.revoked, b.hasLeftFlag = of.tokens, of.revoked, of.hasLeftFlag
	return b
}

func (h *history) anyBucket() *modelBucket { return h.buckets[h.Below("bucket", len(h.buckets))] }

func (h *history) anyMetastore() *modelMetastore {
	return h.metastores[len(h.metastores)-1-h.Below("metastore, from the newest", len(h.metastores))]
}

func (h *history) create() {
	m, b := h.emptyMetastore(), h.newBucket()
	h.mustServe(m, b, Config{})
	if !m.shared && steptest.Pick(h.Case, "it has moved from a directory", true, false) {
		m.receipt = "first-move"
		h.inBucket(b, func(s *store.Store) error { return mirror.MarkTaken(h.Context(), s, m.receipt) })
	}
}

func (h *history) stop() {
	if h.star != nil {
		h.end(steptest.Pick(h.Case, "killed", false, true))
	}
}

func (h *history) append() {
	if h.star == nil {
		h.start(h.last, h.last.home)
	}
	h.appendRecord()
}

func (h *history) move() {
	m, old := h.last, h.last.home
	h.stop()
	h.snapshot(m, "served")
	h.start(m, h.copy(m, old))
	h.forgetTheMove(old)
}

// restoreCopy loses the metastore, and what was appended after the copy.
func (h *history) restoreCopy() {
	lost, old := h.last, h.last.home
	night := h.copy(lost, old)
	if steptest.Pick(h.Case, "appends and revokes first", true, false) {
		h.append()
		h.revokeToken()
	}
	for range h.Below("duplicates that are restored first", 2) {
		h.restore(h.duplicate(night), lost)
	}
	if steptest.Pick(h.Case, "the restore is interrupted at first", false, true) {
		h.stop()
		h.inBucket(night, func(s *store.Store) error { return mirror.Take(h.Context(), s, false, "") })
		night.stopped, night.isTaken = false, true
		h.start(lost, night)
	}
	h.restore(night, lost)
	h.forgetTheMove(old)
}

// forgetTheMove runs a command that still names the old bucket.
func (h *history) forgetTheMove(old *modelBucket) {
	switch steptest.Pick(h.Case, "the old bucket is given to", "a copy", "a start", "nobody") {
	case "a copy":
		h.copy(h.last, old)
	case "a start":
		h.start(h.last, old)
	}
}

// rehearse lets both sides go on, and then gives production the bucket of the rehearsal.
func (h *history) rehearse() {
	production, byClone := h.last, steptest.Pick(h.Case, "by a clone", true, false)
	if byClone {
		h.stop()
	}
	stage := h.copy(production, production.home)
	if byClone {
		h.start(h.snapshot(production, "moved"), stage)
	} else {
		h.restore(stage, production)
	}
	for _, m := range []*modelMetastore{h.last, production} {
		for range h.Below("starts", 4) {
			h.start(m, m.home)
		}
	}
	h.start(production, stage)
	h.stop()
	h.last = production
}

// rollBack starts a metastore that lacks the last run.
func (h *history) rollBack() {
	h.stop()
	earlier := h.snapshot(h.last, steptest.Pick(h.Case, "its place", "served", "moved"))
	h.start(h.last, h.last.home)
	h.start(earlier, earlier.home)
}

func (h *history) takeOver() { h.restore(h.last.home, h.last) }

func (h *history) startAny() {
	m, b := h.anyMetastore(), h.anyBucket()
	h.start(m, b)
	h.start(m, b)
}

func (h *history) copyAny() { h.copy(h.anyMetastore(), h.anyBucket()) }

// restore fills an empty metastore, which may be in the directory of another.
func (h *history) restore(b *modelBucket, other *modelMetastore) {
	h.stop()
	m := h.emptyMetastore()
	if !m.shared && steptest.Pick(h.Case, "in the same directory", true, false) {
		m.receipt = other.receipt
	}
	server := Config{Restore: m.shared || b.isCopy || steptest.Pick(h.Case, "--restore", true, false)}
	server.TakeOver = !server.Restore
	server.Options.FromCopy, server.Options.AcceptLoss = server.Restore && !m.shared, b.isCopy && m.shared
	if b.isCopy {
		h.note("a restored copy")
	}
	if b.isCopy || b.isReplica {
		h.restoreOther(m, b, server)
		return
	}
	server.Options.IssuedTokens = h.leftInUnit()
	h.noteOwn(map[bool]string{true: "a takeover", false: "an own restore"}[server.TakeOver], b, server)
	h.mustServe(m, b, server)
}

// start judges the start of a metastore that has rows.
func (h *history) start(m *modelMetastore, b *modelBucket) {
	h.stop()
	flag := steptest.Pick(h.Case, "flag", "unattended", "", "--restore")
	server := Config{Restore: flag == "--restore" || (flag != "" && m.shared), TakeOver: flag == "unattended" && !m.shared}
	server.Options.FromCopy, server.Options.IssuedTokens = server.Restore && !m.shared, h.leftInUnit()
	switch isUnattended := server.TakeOver || (server.Restore && m.shared); {
	case b.isAdoptableBy(m):
		h.note("a move")
		h.noteOwn("a move", b, server)
		h.mustServe(m, b, server)
	case b != m.home:
		h.mustRefuse(m, b, server)
	case b.run == m.run:
		h.mustServe(m, b, server)
	case isUnattended:
		h.note("an unattended recovery")
		h.noteOwn("an own restore", b, server)
		h.mustServe(m, b, server)
	default:
		if _, err := h.supervise(m, b, server); !isOutdated(err) {
			h.Fatalf("an attended server must refuse an outdated metastore as such: %v", err)
		}
	}
}

func isOutdated(err error) bool {
	state, shown := metastoreBy(err)
	return shown && state.Outdated()
}

func (h *history) mustServe(m *modelMetastore, b *modelBucket, server Config) {
	needsNoQuestion, began := m.run == b.run && m.run > 0 && m.place == "served", time.Now()
	if _, err := h.supervise(m, b, server); err != nil {
		h.Fatalf("a right start must work: %s: %v", b.name, err)
	}
	if took := time.Since(began); needsNoQuestion && took >= time.Minute {
		h.Fatalf("one failed request must add less than a minute to a start: it takes %v", took)
	}
	if read := h.readRecords(); !slices.Equal(read, b.records) {
		h.Fatalf("a server must have all acknowledged records: %s has %q, want %q", b.name, read, b.records)
	}
	if ids := h.readTokens(); !slices.Equal(ids, b.tokens) {
		h.Fatalf("a server must have exactly the tokens that were not revoked: %s has %q, want %q", b.name, ids, b.tokens)
	}
	b.isReplica, b.isTaken = false, false
	b.hasLeftFlag = server.Options.AcceptLoss || (b.hasLeftFlag && m.shared)
	if m.run == 0 {
		h.metastores = append(h.metastores, m)
	}
	h.runs++
	h.last, m.home, m.run, m.place, b.run, b.isCopy = m, b, h.runs, "served", h.runs, false
	h.appendRecord()
	switch steptest.Pick(h.Case, "a token is", "issued", "issued", "revoked", "left") {
	case "issued":
		h.issueToken()
	case "revoked":
		h.revokeToken()
	}
}

func (h *history) mustRefuse(m *modelMetastore, b *modelBucket, server Config) {
	h.note("a wrong start")
	if steptest.Pick(h.Case, "the metastore has moved", false, true) { // Its server asks who runs before it opens the bucket.
		m.place = "moved"
	}
	m.endLeases()
	before := m.rows()
	writes, err := h.supervise(m, b, server)
	switch {
	case !errors.Is(err, mirror.ErrIncomplete):
		h.Fatalf("a wrong start must be refused for its bucket: it is %s, and not %s: %v", b.name, m.home.name, err)
	case !strings.Contains(err.Error(), "--bucket") && !strings.Contains(err.Error(), "repeat the nova backup copy"):
		h.Fatalf("a refusal must name the remedy: %v", err)
	case len(writes) > 0 || !maps.Equal(before, m.rows()):
		h.Fatalf("a wrong start must change nothing: it has sent %q, and the rows are the same: %t", writes, maps.Equal(before, m.rows()))
	}
}

// copy judges a run, and returns its target, or nil if it is refused.
func (h *history) copy(m *modelMetastore, from *modelBucket) *modelBucket {
	to := &modelBucket{name: fmt.Sprint("bucket-", len(h.buckets)), objects: objects{}}
	isEarlierCopy := func(b *modelBucket) bool { return b.isCopy && b.source == from }
	if i := slices.IndexFunc(h.buckets, isEarlierCopy); i >= 0 && steptest.Pick(h.Case, "to the earlier copy", true, false) {
		to = h.buckets[i]
	}
	asks := steptest.Pick(h.Case, "the metastore is", "named", "named", "named", "unnamed", "empty", "unreachable")
	isActive := h.star != nil && (h.last.home == from || h.last == m)
	r, writes, err := h.runCopy(m, asks, isActive, from, to)
	switch isWrong := from.isCopy || (asks == "named" && from != m.home); {
	case isWrong && err == nil:
		h.Fatalf("a copy must refuse a bucket that the metastore does not use: it is %s, and not %s", from.name, m.home.name)
	case isWrong && !from.isCopy && !strings.Contains(err.Error(), "--bucket"):
		h.Fatalf("a refusal must name the remedy: %v", err)
	case isWrong && len(writes) > 0:
		h.Fatalf("a refused copy must change nothing: it has sent %q", writes)
	case isWrong:
		h.note("a wrong copy")
		return nil
	case err != nil:
		h.Fatalf("a right copy must work: %v", err)
	case r.Unconfirmed != (asks != "named"):
		h.Fatalf("a copy must say whether the metastore has confirmed its source: that is %s, and the result is %+v", asks, r)
	case r.Unconfirmed:
		h.note("an unconfirmed copy")
	}
	if !to.isCopy {
		h.buckets = append(h.buckets, to)
	}
	to.records, to.run, to.isCopy, to.stopped, to.source = from.records, from.run, true, !isActive, from
	to.tokens, to.revoked, to.hasLeftFlag = from.tokens, from.revoked, from.hasLeftFlag
	if steptest.Pick(h.Case, "a duplicate is restored and read", false, false, false, true) {
		h.readDuplicate(to)
	}
	return to
}

// readDuplicate leaves production as it is.
func (h *history) readDuplicate(of *modelBucket) {
	aside := newHistory(h.t, h.Case)
	aside.note, aside.stream = h.note, h.stream
	aside.restore(aside.duplicate(of), &modelMetastore{})
	aside.end(true)
}
