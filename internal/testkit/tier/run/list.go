package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"strings"
)

// test is a function that go test runs: a test, a fuzz target with its corpus, or an example.
type test struct {
	dir, name, tier string
	isProperty      bool // It uses rapid, and is no component's test.
	hasLongForm     bool // It asks whether the tier soak is selected.
}

func dirOf(path string) string { return "./" + filepath.ToSlash(filepath.Dir(path)) }

// walk calls visit for each Go file of the module in root.
func walk(root string, visit func(path string, file *ast.File)) error {
	return filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (d.Name() == "testdata" || d.Name()[0] == '.'):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err == nil {
			visit(path, file)
		}
		return err
	})
}

func testsOf(path string, file *ast.File) (tests []test) {
	for _, decl := range file.Decls {
		f, ok := decl.(*ast.FuncDecl)
		if !ok || f.Recv != nil || !strings.HasSuffix(path, "_test.go") || f.Name.Name == "TestMain" {
			continue
		}
		name, tier := f.Name.Name, "quick"
		if !strings.HasPrefix(name, "Test") && !strings.HasPrefix(name, "Fuzz") && !strings.HasPrefix(name, "Example") {
			continue
		}
		if len(f.Body.List) > 0 && tierOf(f.Body.List[0]) != "" {
			tier = tierOf(f.Body.List[0])
		}
		t := test{dir: dirOf(path), name: name, tier: tier}
		for _, decl := range file.Decls {
			if part, ok := decl.(*ast.FuncDecl); ok && strings.EqualFold(part.Name.Name, name) { // TestX, or its helper testX
				t.inspect(part)
			}
		}
		tests = append(tests, t)
	}
	return tests
}

// inspect notes what a function of the test calls.
func (t *test) inspect(f *ast.FuncDecl) {
	for n := range ast.Preorder(f) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) == 0 {
			continue
		}
		last := call.Args[len(call.Args)-1]
		switch receiver, method := callOf(call); receiver + "." + method {
		case "rapid.Check", "rapid.MakeCheck":
			receiver, _ = callOf(last)
			t.isProperty = t.isProperty || receiver != "steptest"
		case "tier.Selected":
			t.hasLongForm = t.hasLongForm || types.ExprString(last) == `"soak"`
		}
	}
}

// tierOf returns the tier that a statement such as tier.Soak(t) names, or "".
func tierOf(n ast.Node) string {
	statement, ok := n.(*ast.ExprStmt)
	if !ok {
		return ""
	}
	if receiver, method := callOf(statement.X); receiver == "tier" {
		return strings.ToLower(method)
	}
	return ""
}

// callOf returns the names in a call such as t.Skip(). The receiver is "" unless it is a plain name.
func callOf(n ast.Node) (receiver, method string) {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return "", ""
	}
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return "", ""
	}
	if x, ok := selector.X.(*ast.Ident); ok {
		receiver = x.Name
	}
	return receiver, selector.Sel.Name
}

// isConcurrent reports whether a file that is no test has a mutex, an atomic value or a go statement, or calls the
// Go of a group or time.AfterFunc.
func isConcurrent(path string, file *ast.File) bool {
	if strings.HasSuffix(path, "_test.go") {
		return false
	}
	for n := range ast.Preorder(file) {
		switch n := n.(type) {
		case *ast.GoStmt:
			return true
		case *ast.SelectorExpr:
			if name := n.Sel.Name; name == "Mutex" || name == "RWMutex" || types.ExprString(n.X) == "atomic" {
				return true
			}
		case *ast.CallExpr:
			if _, method := callOf(n); method == "Go" || method == "AfterFunc" {
				return true
			}
		}
	}
	return false
}
