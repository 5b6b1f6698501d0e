// Command apidiff compares the exported Go API of two copies of a module, and exits with 1 if a
// program written against the first may not compile against the second.
//
//	apidiff OLD_DIR NEW_DIR
package main

import (
	"fmt"
	"go/types"
	"log"
	"os"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: apidiff OLD_DIR NEW_DIR")
	}
	changes, err := incompatible(os.Args[1], os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	if changes != "" {
		log.Fatalf("the Go API has changed incompatibly:\n%s", changes)
	}
}

// incompatible lists the incompatible changes, one a line.
func incompatible(oldDir, newDir string) (string, error) {
	before, err := load(oldDir)
	if err != nil {
		return "", err
	}
	after, err := load(newDir)
	if err != nil {
		return "", err
	}
	var changes strings.Builder
	err = apidiff.ModuleChanges(before, after).TextIncompatible(&changes, false)
	return changes.String(), err
}

// load returns the packages that other modules can import something from.
func load(dir string) (*apidiff.Module, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: packages.NeedName | packages.NeedTypes | packages.NeedModule}, "./...")
	if err != nil {
		return nil, err
	}
	if packages.PrintErrors(all) > 0 || len(all) == 0 {
		return nil, fmt.Errorf("%s holds no module that compiles", dir)
	}
	m := &apidiff.Module{Path: all[0].Module.Path}
	for _, p := range all {
		if p.Name != "main" && !isInternal(p.Types) && p.Types.Scope().Len() > 0 {
			adoptAliased(p.Types)
			m.Packages = append(m.Packages, p.Types)
		}
	}
	return m, nil
}

func isInternal(p *types.Package) bool {
	return p != nil && strings.Contains(p.Path()+"/", "/internal/")
}

// adoptAliased gives each internal type the name of its exported alias. apidiff would otherwise
// report a type that moved behind an alias as changed, and not compare its fields and methods.
func adoptAliased(p *types.Package) {
	for _, name := range p.Scope().Names() {
		alias, ok := p.Scope().Lookup(name).(*types.TypeName)
		if !ok || !alias.Exported() {
			continue
		}
		if t, ok := types.Unalias(alias.Type()).(*types.Named); ok && isInternal(t.Obj().Pkg()) {
			*t.Obj() = *types.NewTypeName(alias.Pos(), p, name, t)
		}
	}
}
