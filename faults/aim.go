package faults

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/faults/boundaries"
)

// Aim is a place where a run is told to strike, beside what it strikes by chance. The place
// is a row of the crash table, or a boundary: a step of a machine and a kind of operation
// that is sent in the step. The zero Aim is no place.
type Aim struct {
	Row int // 1 + the index of the row in Table; 0: the aim is at a boundary

	// Boundary is 1 + the index of the boundary in boundaries.All. It counts if Row is 0.
	Boundary int
	// Role picks the processes that are struck at the boundary ("gc"); "": all that pass it.
	Role string

	// Side is the side of the effect on which a process is cut. It counts if Sided is true.
	// Otherwise the first strike cuts before the effect, the next after it, and so on.
	Sided bool
	Side  Side

	// Kind is a fault of Aimable that strikes instead of a cut; None: the process is cut.
	Kind Kind
	// Every lets the Kind strike each time that a run passes the place. Otherwise it strikes
	// the first time, the second, the fourth, the eighth and so on.
	Every bool
}

// Aimable lists the faults with which a run can be told to strike at a boundary, beside the
// cuts. They are for mistakes between two steps that follow each other at once. Such a
// mistake shows only if the process stands still there, if the effect is under way for
// long, or if the clock is wrong there and right again a moment later.
var Aimable = [...]Kind{Pause, Slow, Late, LostReply, Refusal, Jump, DamagedRow}

// IsWithHost reports whether an operation is between a process and its host, and not with a store
// or the metastore. Only a cut or a pause can strike such an operation.
func IsWithHost(op core.Kind) bool {
	return op == core.KWait || op == core.KTake || op == core.KGive || op == core.KStage
}

// everyWord begins the kind of an aim that strikes each time.
const everyWord = "every-"

// ErrNoBoundary is an ErrPlan for an aim at a boundary that this build lacks.
var ErrNoBoundary = fmt.Errorf("%w", ErrPlan)

// ParseAim reads an aim in one of these forms:
//
//	put-before-commit                                    a row of the crash table
//	duty.reapDelete:delete                               a boundary
//	protocol.walkRetireRefs:txn@teardown                 a boundary, for processes of one role
//	duty.reapDelete:delete=silent                        and the side of the cut
//	protocol.walkRetireRefs:txn@retention=pause          and a fault of Aimable instead of a cut
//	protocol.walkRetireRefs:txn@retention=every-pause    and this fault each time
func ParseAim(s string) (a Aim, err error) {
	if s == "" {
		return a, nil
	}
	if i, ok := RowNamed(s); ok {
		return Aim{Row: i + 1}, nil
	}
	place, strike, hasStrike := strings.Cut(s, "=")
	name, role, hasRole := strings.Cut(place, "@")
	a.Boundary, a.Role = boundaries.IndexNamed(name)+1, role
	switch {
	case a.Boundary == 0:
		return Aim{}, fmt.Errorf("%w: %q is no row of the crash table (%s) and no boundary (faults/boundaries/list.txt)", ErrNoBoundary, name, strings.Join(rowNames(), ", "))
	case hasRole && boundaries.CrashPointIndex(a.Boundary-1, role) < 0:
		return Aim{}, fmt.Errorf("%w: no process with the role %q passes the boundary %s: the roles are %v", ErrPlan, role, name, boundaries.All()[a.Boundary-1].Roles)
	case hasStrike && !a.parseStrike(strike):
		return Aim{}, fmt.Errorf("%w: %q is no side of an effect, and no fault that can be targeted: the sides are %v, the faults %v", ErrPlan, strike, sideNames, Aimable)
	}
	return a, nil
}

// parseStrike reads what strikes at a boundary: a side, or a fault of Aimable.
func (a *Aim) parseStrike(s string) (ok bool) {
	if i := slices.Index(sideNames[:], s); i >= 0 {
		a.Sided, a.Side = true, Side(i)
		return true
	}
	name, every := strings.CutPrefix(s, everyWord)
	a.Kind, ok = kindNamed(name)
	a.Every = every
	return ok && slices.Contains(Aimable[:], a.Kind)
}

// String returns the aim in the form that ParseAim reads.
func (a Aim) String() string {
	if a.Row > 0 {
		return Table[a.Row-1].Name
	}
	if a.Boundary == 0 {
		return ""
	}
	s := boundaries.All()[a.Boundary-1].Name
	if a.Role != "" {
		s += "@" + a.Role
	}
	switch {
	case a.Every:
		s += "=" + everyWord + a.Kind.String()
	case a.Kind != None:
		s += "=" + a.Kind.String()
	case a.Sided:
		s += "=" + a.Side.String()
	}
	return s
}

// AimAtSide returns the aim at one side of a crash point. The crash point is an index of
// boundaries.CrashPoints.
func AimAtSide(crashPoint int, side Side) Aim {
	p := boundaries.CrashPoints()[crashPoint]
	return Aim{Boundary: p.Boundary + 1, Role: p.Role, Sided: true, Side: side}
}

// AimWithKind returns the aim with which another run is struck at the same crash point by the
// same kind of fault. It returns false if no aim can say so.
func AimWithKind(crashPoint int, k Kind) (Aim, bool) {
	if k == CutMark {
		k = CutAfter
	}
	if side, ok := SideOf(k); ok {
		return AimAtSide(crashPoint, side), true
	}
	p := boundaries.CrashPoints()[crashPoint]
	return Aim{Boundary: p.Boundary + 1, Role: p.Role, Kind: k}, slices.Contains(Aimable[:], k)
}

func rowNames() []string {
	names := make([]string, Rows)
	for i := range Table {
		names[i] = Table[i].Name
	}
	return names
}
