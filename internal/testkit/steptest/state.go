package steptest

import (
	"container/list"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"
)

// state has the values of a component that are not zero, by their paths.
type state map[string]string

// differences describes the first few paths at which s differs from an earlier state, or returns "".
func (s state) differences(earlier state) string {
	if maps.Equal(s, earlier) {
		return ""
	}
	var all []string
	for path, value := range s {
		if was, had := earlier[path]; !had {
			all = append(all, fmt.Sprintf("%s is %s", path, value))
		} else if was != value {
			all = append(all, fmt.Sprintf("%s is %s instead of %s", path, value, was))
		}
	}
	for path, was := range earlier {
		if _, has := s[path]; !has {
			all = append(all, fmt.Sprintf("%s is no longer %s", path, was))
		}
	}
	slices.Sort(all)
	return strings.Join(all[:min(len(all), 20)], "; ")
}

// stateReader reads all that a component reaches by fields, pointers, slices and maps, exported or not. It stops at
// interfaces and functions, which lead to the neighbours, and at most types of other modules.
type stateReader struct {
	except map[string]bool
	seen   map[pointer]bool
	state  state
	conds  []*sync.Cond

	dependents map[string]int // of each context, by its path
}

type pointer struct {
	to      reflect.Type
	address unsafe.Pointer
}

func isReadable(t reflect.Type) bool {
	from := t.PkgPath()
	return from == "" || from == "sync/atomic" || strings.HasPrefix(from, "nova/") || strings.HasPrefix(from, "golang.org/x/sync/")
}

func (r *stateReader) note(path string, isSet bool, value string) {
	if isSet {
		r.state[path] = value
	}
}

func (r *stateReader) noteLength(path string, n int) {
	if n > 0 {
		r.state["len("+path+")"] = fmt.Sprint(n)
	}
}

func (r *stateReader) read(path string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Func, reflect.UnsafePointer:
	case reflect.Interface:
		r.note(path, v.Type() == reflect.TypeFor[error]() && !v.IsNil(), "an error")
		if v.Type() == reflect.TypeFor[context.Context]() {
			r.dependents[path] = countDependents(v)
		}
	case reflect.Chan:
		r.noteLength(path, v.Len())
	case reflect.Pointer:
		r.note(path, !v.IsNil() && isReadable(v.Type().Elem()), "set")
		r.follow(path, v)
	case reflect.Slice, reflect.Map:
		r.noteLength(path, v.Len())
		r.readElements(path, v)
	case reflect.Array:
		r.readElements(path, v)
	case reflect.Struct:
		r.readStruct(path, v)
	default:
		if !v.IsZero() {
			r.state[path] = fmt.Sprintf("%.40q", fmt.Sprint(v))
		}
	}
}

// follow reads a value or, once, what it points to.
func (r *stateReader) follow(path string, v reflect.Value) {
	if v.Kind() != reflect.Pointer {
		r.read(path, v)
	} else if p := (pointer{v.Type(), v.UnsafePointer()}); !v.IsNil() && !r.seen[p] {
		r.seen[p] = true
		r.read(path, v.Elem())
	}
}

func (r *stateReader) readElements(path string, v reflect.Value) {
	if v.Len() == 0 || v.Type().Elem().Kind() == reflect.Uint8 {
		return
	}
	elements := map[string]reflect.Value{}
	for key, element := range v.Seq2() {
		if key.Kind() == reflect.Pointer {
			key = reflect.ValueOf(key.UnsafePointer())
		}
		elements[fmt.Sprint(key)] = element
	}
	for _, key := range slices.Sorted(maps.Keys(elements)) {
		r.follow(path+"["+key+"]", elements[key])
	}
}

func (r *stateReader) readStruct(path string, v reflect.Value) {
	t := v.Type()
	if !v.CanAddr() { // It is an element of a map.
		original := v
		v = reflect.New(t).Elem()
		v.Set(original)
	}
	switch p := v.Addr().Interface().(type) {
	case *time.Time: // One that has passed holds nothing back.
		r.note(path, p.After(time.Now()), "in the future")
	case *list.List:
		r.noteLength(path, p.Len())
	case *sync.Map:
		for range p.Range {
			r.note(path, true, "not empty")
		}
	case *sync.Cond:
		r.conds = append(r.conds, p)
	}
	if t.PkgPath() == "sync/atomic" {
		r.read(path, v.Addr().MethodByName("Load").Call(nil)[0])
		return
	}
	if !isReadable(t) || r.except[t.Name()] {
		return
	}
	for i := range t.NumField() {
		field := t.Field(i)
		name, value := t.Name()+"."+field.Name, reflect.NewAt(field.Type, v.Field(i).Addr().UnsafePointer()).Elem()
		switch {
		case r.except[name]:
		case r.except["len("+name+")"]:
			r.readElements(path+"."+field.Name, value)
		default:
			r.read(path+"."+field.Name, value)
		}
	}
}

// countDependents counts the contexts and callbacks that a context keeps until it ends.
func countDependents(ctx reflect.Value) (n int) {
	v := reflect.Indirect(ctx.Elem())
	if v.Kind() != reflect.Struct || v.Type().PkgPath() != "context" {
		return 0
	}
	if children := v.FieldByName("children"); children.IsValid() {
		for child := range children.Seq() {
			n += 1 + countDependents(child)
		}
	} else if parent := v.FieldByName("Context"); parent.IsValid() {
		return countDependents(parent)
	}
	return n
}
