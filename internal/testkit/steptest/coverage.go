package steptest

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"testing"
)

// enoughCases is the least number of cases that must draw every option and meet every event. Only make soak
// and make components run as many.
const enoughCases = 300

// Coverage fails a test whose cases leave out an option, or never meet an event such as a wait that is given up.
type Coverage struct {
	mu     sync.Mutex
	last   *Case
	cases  int
	values map[string]map[string]bool // that each option has had
	events map[string]int
}

// Cover judges the cases when the test ends, if there were enough.
func Cover(t *testing.T, events ...string) *Coverage {
	v := &Coverage{values: map[string]map[string]bool{}, events: map[string]int{}}
	t.Cleanup(func() {
		if t.Failed() || v.cases < enoughCases {
			return
		}
		if missing := v.missing(events); missing != nil {
			t.Errorf("cases must draw every option and meet every event, and lack %q", missing)
		}
	})
	return v
}

func (v *Coverage) missing(events []string) (missing []string) {
	for _, option := range slices.Sorted(maps.Keys(v.values)) {
		if values := v.values[option]; len(values) < 2 && !values["set"] {
			missing = append(missing, option)
		}
	}
	for _, event := range events {
		if v.events[event] == 0 {
			missing = append(missing, event)
		}
	}
	return missing
}

// Options notes a struct of options that a case gives to its component. Each exported number, text and switch in it
// must have two values among the cases, and any other field must be set in one. The exceptions are names of fields.
func Options[T any](v *Coverage, c *Case, options *T, except ...string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.count(c)
	v.noteFields(reflect.ValueOf(options).Elem(), except)
}

func (v *Coverage) count(c *Case) {
	if c != v.last {
		v.last, v.cases = c, v.cases+1
	}
}

func (v *Coverage) noteFields(options reflect.Value, except []string) {
	for field, value := range options.Fields() {
		if !field.IsExported() || slices.Contains(except, field.Name) {
			continue
		}
		name, text := options.Type().Name()+"."+field.Name, "nil"
		switch value.Kind() {
		case reflect.Struct:
			v.noteFields(value, except)
			continue
		case reflect.Func, reflect.Interface, reflect.Pointer, reflect.Map, reflect.Slice, reflect.Chan:
			if !value.IsNil() {
				text = "set"
			}
		default:
			text = fmt.Sprintf("%#v", value)
		}
		if v.values[name] == nil {
			v.values[name] = map[string]bool{}
		}
		v.values[name][text] = true
	}
}

// Event counts one of the events that Cover has named, if it has happened.
func (v *Coverage) Event(c *Case, name string, happened bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.count(c)
	if happened {
		v.events[name]++
	}
}
