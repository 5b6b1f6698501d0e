package source

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path"
	"strings"
)

// Change names the boundaries of the machines that differ between two trees.
type Change struct {
	All    []string // of every step of those machines
	Edited []string // of the steps whose own code differs, or code that they call
}

// Compare finds the machines of a tree that differ from those of an earlier one. A machine differs if a
// function with its steps does, or a function, constant or variable that such a function uses, however
// indirectly. A machine that only runs a changed machine does not differ. Comments, layout, tests and the
// file in which a declaration lies do not count.
func Compare(earlier, tree fs.FS) (change Change, err error) {
	d := differences{changed: map[types.Object]bool{}, steps: map[string]bool{}}
	d.earlier, err = codeOf(earlier)
	if err != nil {
		return change, err
	}
	now, err := codeOf(tree)
	if err != nil || maps.Equal(now, d.earlier) {
		return change, err
	}
	d.text, err = check(tree)
	if err != nil {
		return change, err
	}
	list, err := d.boundaries()
	if err != nil {
		return change, err
	}
	d.find()
	for _, b := range list.Boundaries {
		step, _, _ := strings.Cut(b.Name, ":")
		isEdited, differs := d.steps[step]
		if differs {
			change.All = append(change.All, b.Name)
		}
		if isEdited {
			change.Edited = append(change.Edited, b.Name)
		}
	}
	return change, nil
}

// code is a folder, and the text of a declaration or a case in it, without comments and layout.
type code string

func codeAt(file string, n ast.Node) code {
	var b strings.Builder
	_ = printer.Fprint(&b, token.NewFileSet(), n) // It prints any parsed node, and a builder takes every write.
	return code(path.Dir(file) + ": " + b.String())
}

// codeOf returns the functions, constants, variables and cases of a tree's core.
func codeOf(tree fs.FS) (map[code]bool, error) {
	all := map[code]bool{}
	err := fs.WalkDir(tree, "core", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(file) {
			switch n.(type) {
			case *ast.FuncDecl, *ast.ValueSpec, *ast.CaseClause:
				all[codeAt(name, n)] = true
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSource, err)
	}
	return all, nil
}

// differences is what is known so far to differ from the earlier tree.
type differences struct {
	*text
	earlier map[code]bool
	changed map[types.Object]bool // constants, variables, and functions without steps
	steps   map[string]bool       // of the machines that differ: whether the step itself is edited
}

// find follows each new declaration to its users, until it comes to functions with steps.
func (d *differences) find() {
	users := map[types.Object][]types.Object{}
	var queue []types.Object
	for object, decl := range d.declarations() {
		for n := range ast.Preorder(decl) {
			if used := d.used(n); used != nil {
				users[used] = append(users[used], object)
			}
		}
		if d.isNew(decl) {
			queue = append(queue, object)
		}
	}
	withSteps := map[*ast.FuncDecl]bool{}
	for i := 0; i < len(queue); i++ {
		fn, _ := queue[i].(*types.Func)
		switch decl := d.decls[fn]; {
		case decl != nil && d.hasSteps(decl):
			withSteps[decl] = true
		case !d.changed[queue[i]]:
			d.changed[queue[i]] = true
			queue = append(queue, users[queue[i]]...)
		}
	}
	for decl := range withSteps {
		d.noteSteps(decl)
	}
}

// declarations returns the code of each function, and of each constant and variable of a package.
func (d *differences) declarations() map[types.Object]ast.Node {
	all := map[types.Object]ast.Node{}
	for fn, decl := range d.decls {
		all[fn] = decl
	}
	for _, spec := range d.values {
		for _, name := range spec.Names {
			all[d.info.Defs[name]] = spec
		}
	}
	return all
}

// used returns what a node names, or nil if it is no name.
func (d *differences) used(n ast.Node) types.Object {
	name, _ := n.(*ast.Ident)
	if fn, ok := d.info.Uses[name].(*types.Func); ok {
		return fn.Origin()
	}
	return d.info.Uses[name]
}

func (d *differences) isNew(n ast.Node) bool {
	return !d.earlier[codeAt(d.set.Position(n.Pos()).Filename, n)]
}

func (d *differences) hasSteps(decl *ast.FuncDecl) bool {
	for n := range ast.Preorder(decl) {
		if x, ok := n.(ast.Expr); ok {
			if _, tells := d.isTell(x); tells {
				return true
			}
		}
	}
	return false
}

// noteSteps notes the steps of the machine to which a changed function belongs.
func (d *differences) noteSteps(decl *ast.FuncDecl) {
	for n := range ast.Preorder(decl) {
		switch n := n.(type) {
		case *ast.SwitchStmt:
			if tell, ok := d.isTell(n.Tag); ok {
				d.noteMachine(tell)
				for _, clause := range n.Body.List {
					if d.differs(clause) {
						d.noteEdited(clause.(*ast.CaseClause).List...)
					}
				}
			}
		case *ast.ExprStmt: // The step has no case of its own, so any change of the function may be in it.
			if tell, ok := d.isTell(n.X); ok {
				d.noteMachine(tell)
				d.noteEdited(tell.Args[1])
			}
		}
	}
}

func (d *differences) differs(clause ast.Node) bool {
	for n := range ast.Preorder(clause) {
		if d.changed[d.used(n)] {
			return true
		}
	}
	return d.isNew(clause)
}

func (d *differences) noteMachine(tell *ast.CallExpr) {
	if t, ok := d.info.TypeOf(tell.Args[1]).(*types.Named); ok {
		for _, name := range steps(t).Names {
			if step := t.Obj().Pkg().Name() + "." + name; !d.steps[step] {
				d.steps[step] = false
			}
		}
	}
}

func (d *differences) noteEdited(steps ...ast.Expr) {
	for _, x := range steps {
		if step := d.constant(x); step != nil {
			d.steps[step.Pkg().Name()+"."+step.Name()] = true
		}
	}
}
