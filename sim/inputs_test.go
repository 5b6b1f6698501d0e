package sim_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/sim"
	"nova/sim/clients"
)

// notFromHosts are the parameters of machines that no host fills in, with their source.
var notFromHosts = map[string]string{
	"duty.Due":           "a drain reads it",
	"serve.Extent":       "a read plan makes it",
	"serve.KnownFooters": "a search for the end makes it",
}

// Seeds set every field of what a host can give to a machine, and draw every constant of the fields'
// types. The inputs are the dials, a star's requests, and the parameters of each machine's Step.
func TestSeedsDrawEveryInput(t *testing.T) {
	tier.Long(t)
	skipAfterViolation(t)
	missing := inputs{}
	for _, dir := range []string{".", "serve", "duty", "admin", "backup", "restore", "reclaim", "incident"} {
		missing.addPackage(checkPackage(t, filepath.Join("..", "core", dir)))
	}
	for _, name := range []string{"core.Dials.ReadGrace", "serve.Request.InUse", "serve.Verb=8", "serve.Settings=32", "restore.Order.Until"} {
		if missing[name] == "" {
			t.Fatalf("%s was not found in the source", name)
		}
	}
	for seed := uint64(0); seed < 200 && len(missing) > 0; seed++ {
		c := sim.Config{Seed: seed, Scene: clients.Nova, Instant: true, NoGuard: true}
		c.Input = func(input any) { missing.strike(reflect.ValueOf(input)) }
		mustHold(t, c)
	}
	for _, name := range slices.Sorted(maps.Values(missing)) {
		t.Errorf("no seed draws %s: draw it in sim/clients or in a trial, and pass it to Sim.NoteInput", name)
	}
}

// checkPackage returns the declarations of a package, without what it imports.
func checkPackage(t *testing.T, dir string) *types.Package {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	var files []*ast.File
	set := token.NewFileSet()
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		f, err := parser.ParseFile(set, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	config := types.Config{IgnoreFuncBodies: true, Error: func(error) {}}
	pkg, _ := config.Check(files[0].Name.Name, set, files, nil) // Every import fails.
	return pkg
}

// inputs names fields by "package.Type.Field", and constants by "package.Type=value".
type inputs map[string]string

func (in inputs) addPackage(pkg *types.Package) {
	for _, name := range pkg.Scope().Names() {
		named, isNamed := pkg.Scope().Lookup(name).Type().(*types.Named)
		if !isNamed || !token.IsExported(name) {
			continue
		}
		if s := named.String(); s == "core.Dials" || s == "serve.Request" {
			in.addType(named)
		}
		for method := range named.Methods() {
			for param := range method.Signature().Params().Variables() {
				if method.Name() == "Step" && pkg.Name() != "core" {
					in.addType(param.Type())
				}
			}
		}
	}
}

func (in inputs) addType(t types.Type) {
	if outer, wraps := t.(interface{ Elem() types.Type }); wraps {
		in.addType(outer.Elem())
	}
	named, isNamed := t.(*types.Named)
	if !isNamed || notFromHosts[named.String()] != "" {
		return
	}
	if fields, isStruct := named.Underlying().(*types.Struct); isStruct {
		for field := range fields.Fields() {
			name := named.String() + "." + field.Name()
			in[name] = name
			in.addType(field.Type())
		}
	}
	scope := named.Obj().Pkg().Scope()
	for _, name := range scope.Names() {
		if c, ok := scope.Lookup(name).(*types.Const); ok && c.Exported() && c.Type() == t && t.Underlying() == types.Typ[types.Uint8] {
			in[named.String()+"="+c.Val().String()] = name
		}
	}
}

// strike removes what a value sets. A set of bits counts for each of them.
func (in inputs) strike(v reflect.Value) {
	switch {
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				delete(in, v.Type().String()+"."+field.Name)
			}
			in.strike(value)
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			in.strike(v.Index(i))
		}
	case v.Kind() == reflect.Uint8:
		delete(in, fmt.Sprintf("%s=%d", v.Type(), v.Uint()))
		for bit := uint64(1); v.Type().String() == "serve.Settings" && bit <= v.Uint(); bit *= 2 {
			delete(in, fmt.Sprintf("%s=%d", v.Type(), v.Uint()&bit))
		}
	}
}
