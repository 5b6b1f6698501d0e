// Package source makes the list of crash points of the text of the core: for each step
// of each machine, which kinds of operation are sent there, by the machine itself or by
// what it calls. It type-checks the core for that, which takes a second or two: programs
// read the list that was made. Compare says which machines differ between two trees.
package source

import (
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"

	"nova/faults/boundaries"
)

const (
	module = "nova/"
	engine = "nova/core"
)

// ErrSource is wrapped by every error of Read.
var ErrSource = errors.New("crash points of the source")

// Read lists the crash points of the packages below core, in the tree of the module. It
// refuses what would make the list incomplete, and names every such place:
//
//   - a machine's switch that does not tell the turn its step;
//   - an effect that is sent in no step, or by no process of any role;
//   - an operation whose kind the text does not say;
//   - Await, or a function that sends what its caller passes, kept as a value.
func Read(tree fs.FS) (boundaries.List, error) {
	c, err := check(tree)
	if err != nil {
		return boundaries.List{}, err
	}
	return c.boundaries()
}

// check type-checks the packages below core.
func check(tree fs.FS) (*text, error) {
	c := &text{tree: tree, set: token.NewFileSet(), packages: map[string]*types.Package{}, decls: map[*types.Func]*ast.FuncDecl{},
		info: types.Info{Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}, Types: map[ast.Expr]types.TypeAndValue{}}}
	folders, err := fs.Glob(tree, "core/*")
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSource, err)
	}
	for _, f := range folders {
		if files, _ := fs.Glob(tree, f+"/*.go"); len(files) > 0 {
			if _, err := c.Import(module + f); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrSource, err)
			}
		}
	}
	return c, nil
}

func (c *text) boundaries() (boundaries.List, error) {
	s := newSends(c)
	s.find()
	list := s.list()
	if len(s.refused) > 0 {
		return boundaries.List{}, fmt.Errorf("%w:\n%s", ErrSource, strings.Join(s.refused, "\n"))
	}
	return list, nil
}

// standard imports the standard library, each package of it once.
var standard = sync.OnceValue(func() types.Importer {
	if build.Default.GOROOT == "" { // A program that was built with -trimpath does not know where the standard library is.
		if root, err := exec.Command("go", "env", "GOROOT").Output(); err == nil {
			build.Default.GOROOT = strings.TrimSpace(string(root))
		}
	}
	return importer.ForCompiler(token.NewFileSet(), "source", nil)
})

// text is the type-checked text of the core.
type text struct {
	tree     fs.FS
	set      *token.FileSet
	packages map[string]*types.Package
	info     types.Info
	decls    map[*types.Func]*ast.FuncDecl
	funcs    []*types.Func    // in the order of the source
	values   []*ast.ValueSpec // the constants and variables of the packages
}

// Import type-checks a package of the module; the standard library is the compiler's.
func (c *text) Import(name string) (*types.Package, error) {
	folder, own := strings.CutPrefix(name, module)
	if !own {
		return standard().Import(name)
	}
	if p := c.packages[name]; p != nil {
		return p, nil
	}
	names, err := fs.Glob(c.tree, folder+"/*.go")
	if err != nil {
		return nil, err
	}
	var files []*ast.File
	for _, n := range names {
		if strings.HasSuffix(n, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(c.tree, n)
		if err != nil {
			return nil, err
		}
		f, err := parser.ParseFile(c.set, path.Clean(n), text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	p, err := (&types.Config{Importer: c}).Check(name, c.set, files, &c.info)
	if err != nil {
		return nil, err
	}
	c.packages[name] = p
	for _, f := range files {
		for _, d := range f.Decls {
			if d, ok := d.(*ast.FuncDecl); ok && d.Body != nil {
				fn := c.info.Defs[d.Name].(*types.Func)
				c.decls[fn], c.funcs = d, append(c.funcs, fn)
			}
			if d, ok := d.(*ast.GenDecl); ok && (d.Tok == token.CONST || d.Tok == token.VAR) {
				for _, spec := range d.Specs {
					c.values = append(c.values, spec.(*ast.ValueSpec))
				}
			}
		}
	}
	return p, nil
}

// function is the function that an expression names; nil: it names none.
func (c *text) function(x ast.Expr) *types.Func {
	switch x := ast.Unparen(x).(type) {
	case *ast.Ident:
		if f, ok := c.info.Uses[x].(*types.Func); ok {
			return f.Origin()
		}
	case *ast.SelectorExpr:
		return c.function(x.Sel)
	case *ast.IndexExpr:
		return c.function(x.X)
	case *ast.IndexListExpr:
		return c.function(x.X)
	}
	return nil
}

// constant is the constant that an expression names; nil: it names none.
func (c *text) constant(x ast.Expr) *types.Const {
	switch x := ast.Unparen(x).(type) {
	case *ast.Ident:
		k, _ := c.info.Uses[x].(*types.Const)
		return k
	case *ast.SelectorExpr:
		return c.constant(x.Sel)
	}
	return nil
}

// isTell reports whether an expression is a call of core.AtStep.
func (c *text) isTell(x ast.Expr) (*ast.CallExpr, bool) {
	call, ok := x.(*ast.CallExpr)
	if !ok {
		return nil, false
	}
	f := c.function(call.Fun)
	return call, f != nil && f.FullName() == engine+".AtStep"
}

func (c *text) at(n ast.Node) string { return c.set.Position(n.Pos()).String() }

// steps is the constants of a type of steps, in the order of their values.
func steps(t *types.Named) boundaries.Steps {
	s := boundaries.Steps{Type: t.Obj().Pkg().Name() + "." + t.Obj().Name()}
	scope := t.Obj().Pkg().Scope()
	var all []*types.Const
	for _, name := range scope.Names() {
		if k, ok := scope.Lookup(name).(*types.Const); ok && types.Identical(k.Type(), t) {
			all = append(all, k)
		}
	}
	slices.SortFunc(all, func(a, b *types.Const) int { return int(valueOf(a) - valueOf(b)) })
	for _, k := range all {
		s.Names = append(s.Names, k.Name())
	}
	return s
}
