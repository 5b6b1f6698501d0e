package sim_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/sim"
)

func TestAValueIsDescribedInWords(t *testing.T) {
	type position struct{ Next, timestamp int }
	type answer struct {
		position
		StreamID         uint64
		Outcome          core.Outcome
		Why              string
		Deleted, Refused bool
		Tails            []*position
	}
	full := answer{position: position{1, 2}, StreamID: 3, Outcome: core.Conflict, Why: "too late", Deleted: true, Tails: []*position{{4, 5}, nil}}
	for got, want := range map[string]string{
		sim.Describe(position{}):             "(next 0, timestamp 0)",
		sim.Describe(answer{}):               "(nothing)",
		sim.DescribeWithType(position{1, 2}): "position (next 1, timestamp 2)",
		sim.DescribeWithType(7):              "7",
		sim.Describe(&full):                  `(next 1, timestamp 2, stream id 3, outcome conflict, why "too late", deleted, tails [(next 4, timestamp 5), none])`,
		sim.Describe(make([]bool, 50)):       "[" + strings.Repeat("false, ", 48) + "and 2 more]",
	} {
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// The test reads the simulator's program, which includes the core. It takes each call of a function whose last
// parameter is ...any for one that formats a message.
func TestNoMessagePrintsAGoStruct(t *testing.T) {
	tier.Long(t)
	set, packages := token.NewFileSet(), listPackages(t, "nova/cmd/novasim")
	compiled := importer.ForCompiler(set, "gc", func(path string) (io.ReadCloser, error) { return os.Open(packages[path].Export) })
	arguments := 0
	for path, p := range packages {
		layer, _, _ := strings.Cut(strings.TrimPrefix(path, "nova/"), "/")
		if p.Standard || !slices.Contains([]string{"core", "faults", "sim", "cmd"}, layer) {
			continue
		}
		info := types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
		if _, err := (&types.Config{Importer: compiled}).Check(path, set, p.parse(t, set), &info); err != nil {
			t.Fatal(err)
		}
		for x := range info.Types {
			for _, argument := range formattedArguments(x, &info) {
				arguments++
				if typ := info.TypeOf(argument); printsAsStruct(typ) {
					t.Errorf("%s: a message prints %s: word it, or use sim.Describe", set.Position(argument.Pos()), typ)
				}
			}
		}
	}
	if arguments < 1000 {
		t.Errorf("only %d arguments of messages were found", arguments)
	}
}

// listedPackage is what go list says of a package.
type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
	Standard                bool
}

// listPackages compiles a package and all that it imports, and returns them by their paths.
func listPackages(t *testing.T, path string) map[string]listedPackage {
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Standard", path)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string]listedPackage{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
	return packages
}

func (p *listedPackage) parse(t *testing.T, set *token.FileSet) (files []*ast.File) {
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	return files
}

// formattedArguments returns what an expression passes as ...any, if it is a call.
func formattedArguments(x ast.Expr, info *types.Info) []ast.Expr {
	call, isCall := x.(*ast.CallExpr)
	if !isCall || call.Ellipsis.IsValid() {
		return nil
	}
	f, isFunction := info.TypeOf(call.Fun).(*types.Signature)
	if !isFunction || !f.Variadic() || info.Types[call.Fun].IsBuiltin() {
		return nil
	}
	last := f.Params().Len() - 1
	if !types.Identical(f.Params().At(last).Type(), types.NewSlice(types.Universe.Lookup("any").Type())) {
		return nil
	}
	return call.Args[min(last, len(call.Args)):]
}

// printsAsStruct reports whether package fmt prints a value of a type with braces.
func printsAsStruct(t types.Type) bool {
	methods := types.NewMethodSet(t)
	if methods.Lookup(nil, "String") != nil || methods.Lookup(nil, "Error") != nil {
		return false
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		return true
	case *types.Map:
		return printsAsStruct(u.Key()) || printsAsStruct(u.Elem())
	case interface{ Elem() types.Type }:
		return printsAsStruct(u.Elem())
	}
	return false
}
