package status

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/remedy"
	"nova/prod/admin"
)

// Damage counts what readers, duties and scrubs have found missing or damaged.
type Damage struct {
	Records int64 `json:"records"` // chunks of slots, and settled objects, with records that have no intact copy
	Copies  int64 `json:"copies"`  // slots and objects of backups or the change log that lack a copy

	First []admin.MissingRange `json:"first,omitempty"` // of the records
}

// namedRanges is how many ranges of damaged records a status names.
const namedRanges = 3

func (o *Overview) damage(ctx context.Context) (d Damage, err error) {
	d.Records, d.Copies, err = admin.CountDamage(ctx, o.Metadata)
	if err == nil && d.Records > 0 {
		d.First, err = admin.FirstDamage(ctx, o.Metadata, namedRanges)
	}
	return d, err
}

func (d *Damage) problems(spell remedy.Speller) (reasons []string) {
	if d.Records > 0 {
		reasons = append(reasons, d.recordsProblem(spell))
	}
	if d.Copies > 0 {
		reasons = append(reasons, fmt.Sprintf("a copy of %s is missing or damaged: %s says where",
			count(d.Copies, "shared object or backup object", "shared objects or backup objects"), spell.Command("nova lost ls --copies")))
	}
	return reasons
}

// recordsProblem names the first records without an intact copy, and says what becomes of them.
func (d *Damage) recordsProblem(spell remedy.Speller) string {
	text := fmt.Sprintf("records in %s have no intact copy: %s says which", count(d.Records, "place", "places"), spell.Command("nova lost ls"))
	var lost, held []string
	for _, m := range d.First {
		if name := fmt.Sprintf("records %d to %d of %q", m.First, m.Last, m.Stream); m.Held {
			held = append(held, name)
		} else {
			lost = append(lost, name)
		}
	}
	if lost != nil {
		text += fmt.Sprintf(". Auditors cannot rebuild %s: those are lost unless you put their objects back", strings.Join(lost, ", "))
	}
	if held != nil {
		text += fmt.Sprintf(". Auditors try to rebuild %s, and keep the copies for up to an hour. If only some records have a copy, %s saves those",
			strings.Join(held, ", "), spell.Command("nova bucket repair --rebuild"))
	}
	return text
}

func (s *Status) violationProblems() []string {
	v := &s.Violations
	if v.Count == 0 {
		return nil
	}
	text := fmt.Sprintf("nova verify found %s of the invariants %s", count(v.Count, "violation", "violations"), ago(v.Found, s.At))
	if len(v.First) > 0 {
		text += fmt.Sprintf(", such as %v", v.First[0])
	}
	if v.Unwatched > 0 {
		text += ". " + s.spell.Command("nova reclaim") + " removes the objects that nothing would ever delete"
	}
	return []string{text + ". " + s.spell.Command("nova verify --quick --report") + " checks again"}
}

// mostDamageFacts is how many damaged ranges an explanation names.
const mostDamageFacts = 10

// tellDamage says which of the wanted records of a stream have no intact copy. It reports whether
// there are any.
func (o *Overview) tellDamage(ctx context.Context, e *Explanation, id uint64, wanted func(*admin.MissingRange) bool) (found bool, err error) {
	told := 0
	err = admin.DamageIn(ctx, o.Metadata, id, func(m admin.MissingRange) error {
		if !wanted(&m) {
			return nil
		}
		if told++; told > mostDamageFacts {
			e.tell(0, "further records have no intact copy: %s lists all", o.Spell.Command("nova lost ls"))
			return errEnough
		}
		next := "Put the object back. If it is gone for good, give " + remedy.ShellWord(m.Handle()) + " to " + o.Spell.Command("nova lost accept")
		if m.Held {
			next = "An auditor rebuilds the object if all its records have other copies. Otherwise: " + next
		}
		if m.Accepted {
			next = "Their loss is accepted: an auditor checks once more, and gives them up"
		}
		e.tell(m.Since, "records %d to %d have no intact copy: %s is %s. %s", m.First, m.Last, m.Object, m.Problem(), next)
		return nil
	})
	return told > 0, unlessEnough(err)
}

// isLostChunk reports whether a settled object marks a record as lost, if its store answers.
func (o *Overview) isLostChunk(ctx context.Context, key string, window format.FooterWindow, seq uint64) bool {
	return slices.ContainsFunc(o.chunksOf(ctx, key, window), func(c format.Chunk) bool { return c.Lost() && c.First <= seq && seq < c.End() })
}

// chunksOf returns the chunks of a settled object, or none if its footer cannot be read.
func (o *Overview) chunksOf(ctx context.Context, key string, window format.FooterWindow) []format.Chunk {
	home := o.Identity().Home()
	if o.stores[home] == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeWithin)
	defer cancel()
	at := core.Obj{Store: home, Key: key}
	reply, _ := o.stores[at.Store].Do(ctx, core.ReadRange(at, window.Off, window.Len), nil) // tellStanding names a failure.
	footer, _ := format.DecodeFooter(reply.Val)
	return footer.Chunks()
}

// tellCopies says which stores lack an intact copy of an object.
func (o *Overview) tellCopies(ctx context.Context, e *Explanation, key string) error {
	d, found, err := decoded(ctx, o, keys.DamagedCopies(key), format.DecodeDamagedCopies)
	if found && err == nil {
		e.tell(d.Since, "its copy in %s is missing or damaged; it should be in %s", d.Bad, d.Stores)
	}
	return err
}
