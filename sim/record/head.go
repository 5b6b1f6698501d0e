package record

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/faults"
	"nova/sim"
)

// facts are the lines of a record's head that each stand in it once: without one it
// would be a record of another run, with what is drawn in its place.
var facts = [...]string{"seed", "plan", "commit", "go", "effects", "instant", "sum", "dials", "world", "choices"}

// once refuses a fact that a head has twice.
func once(seen map[string]bool, key string) error {
	if seen[key] && key != "actor" && key != "origin" {
		return fmt.Errorf("there is a second line %s", clipped(key))
	}
	seen[key] = true
	return nil
}

// complete refuses a head in which a fact is missing.
func complete(seen map[string]bool) error {
	for _, f := range facts {
		if !seen[f] {
			return fmt.Errorf("it has no line %q", f)
		}
	}
	return nil
}

// head reads one fact of the head.
func (r *Record) head(key, val string) (err error) {
	switch key {
	case "seed":
		r.Seed, err = strconv.ParseUint(val, 10, 64)
	case "plan":
		r.Plan, err = faults.Parse(strings.Join(slices.DeleteFunc(strings.Fields(val), aimsAtNothing), " "))
	case "planted":
		r.Planted = val
	case "commit":
		r.Commit = strings.TrimPrefix(val, "-")
	case "go":
		r.Go = strings.TrimPrefix(val, "-")
	case "effects":
		if r.Effects, err = strconv.Atoi(val); err == nil && (r.Effects < 0 || r.Effects > 1<<24) {
			err = errors.New("so many effects are no run")
		}
	case "instant":
		r.Instant, err = strconv.ParseBool(val)
	case "sum":
		r.Sum, err = strconv.ParseUint(val, 16, 64)
	case "breach":
		b := &law.Breach{}
		if _, err = fmt.Sscanf(val, "law=%d %q", &b.Law, &b.What); err == nil && !b.Law.Known() {
			err = fmt.Errorf("there is no invariant %d", b.Law)
		}
		r.Breach = b
	case "dials":
		err = decodeJSON(val, &r.Dials)
	case "options":
		var stored storedOptions
		err, r.Options = decodeJSON(val, &stored), &stored.Options
	case "world":
		var out string
		if _, err = fmt.Sscanf(val, "repeat-complete=%s late-parts=%t", &out, &r.Dialect.LateParts); err != nil {
			return err
		}
		for _, o := range []core.Outcome{core.Absent, core.Exists, core.OK} {
			if o.String() == out {
				r.Dialect.RepeatComplete = o
				return nil
			}
		}
		err = fmt.Errorf("no store answers %s", clipped(out))
	case "origin":
		group, text, _ := strings.Cut(val, " ")
		r.Origin = append(r.Origin, sim.OriginLine{Group: strings.TrimPrefix(group, "-"), Text: text})
	case "actor":
		var c sim.CastMember
		var class int
		if _, err = fmt.Sscanf(val, "%s %s class=%d", &c.Name, &c.Role, &class); err != nil {
			return err
		}
		if c.Name, err = word(c.Name); err == nil && (class < 0 || class >= int(core.Classes)) {
			err = fmt.Errorf("there is no class %d", class)
		}
		c.Role, c.Class = strings.TrimPrefix(c.Role, "-"), core.Class(class)
		r.Actors = append(r.Actors, c)
	default:
		err = fmt.Errorf("%s is no fact of a replay file", clipped(key))
	}
	return err
}

func encodeJSON[T core.Dials | sim.Options](v *T) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // plain values only
	}
	return text
}

// aimsAtNothing reports whether a word of a plan aims at a step that only an earlier release had.
func aimsAtNothing(word string) bool {
	_, err := faults.Parse(word)
	return errors.Is(err, faults.ErrNoBoundary)
}

// storedOptions also takes the options by which earlier releases chose an old format.
type storedOptions struct {
	sim.Options
	Leases, Format2 bool
}

// decodeJSON refuses an unknown name: without its value the run would be another.
func decodeJSON[T core.Dials | storedOptions](text string, v *T) error {
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	return d.Decode(v)
}
