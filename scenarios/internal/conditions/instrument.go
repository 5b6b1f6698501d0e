package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// condition is one operand.
type condition struct {
	file, function, text string
	line                 int
	id                   string // the same after a change of other code
	decides              bool   // its branch deletes, skips or acknowledges
}

const outcomesVariable = "NOVA_TEST_OUTCOMES"

// recorder is added to each package. It writes an outcome at once, since a run may end in any way.
const recorder = `package %s

import ("os"; "strconv"; "sync/atomic"; "syscall")

var seenOutcomes [2 * %d]atomic.Bool
var outcomesFile, _ = syscall.Open(os.Getenv("` + outcomesVariable + `"), os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_CLOEXEC, 0o600)

//go:noinline
func noteOutcome(n int, id string, outcome bool) bool {
	n *= 2
	if outcome {
		n++
	}
	if !seenOutcomes[n].Load() && !seenOutcomes[n].Swap(true) {
		syscall.Write(outcomesFile, []byte(id+strconv.FormatBool(outcome)+"\n"))
	}
	return outcome
}
`

// instrumentPackages returns the conditions of some packages, and the files that note their outcomes, by path.
func instrumentPackages(root string, packages []string) (all []condition, files map[string]string, err error) {
	files = map[string]string{}
	for _, dir := range packages {
		p, err := build.ImportDir(filepath.Join(root, dir), 0)
		if err != nil {
			return nil, nil, fmt.Errorf("run it in the module's root: %w", err)
		}
		before := len(all)
		for _, name := range p.GoFiles {
			source, err := os.ReadFile(filepath.Join(p.Dir, name))
			if err != nil {
				return nil, nil, err
			}
			found, changed, err := instrument(path.Join(dir, name), string(source), len(all)-before)
			if err != nil {
				return nil, nil, err
			}
			all, files[filepath.Join(p.Dir, name)] = append(all, found...), changed
		}
		files[filepath.Join(p.Dir, "outcomes_recorder.go")] = fmt.Sprintf(recorder, p.Name, len(all)-before)
	}
	return all, files, nil
}

// instrument wraps each condition of a file in a call, and numbers them from first. Lines keep their numbers.
func instrument(file, source string, first int) (found []condition, changed string, err error) {
	positions := token.NewFileSet()
	tree, err := parser.ParseFile(positions, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, "", err
	}
	inserted, repeats := map[int]string{}, map[string]int{}
	for _, declaration := range tree.Decls {
		function := nameOf(declaration)
		forBranches(declaration, func(test ast.Expr, body ...ast.Stmt) {
			for _, operand := range operands(test) {
				from, to := positions.Position(operand.Pos()), positions.Position(operand.End())
				text := strings.Join(strings.Fields(source[from.Offset:to.Offset]), " ")
				repeats[function+text]++
				id := fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, file, function, text, repeats[function+text])))
				inserted[from.Offset] = fmt.Sprintf("noteOutcome(%d, %q, ", first+len(found), id)
				inserted[to.Offset] = ")"
				found = append(found, condition{file, function, text, from.Line, id, slices.ContainsFunc(body, decides)})
			}
		})
	}
	var out strings.Builder
	for i := range len(source) {
		out.WriteString(inserted[i] + source[i:i+1])
	}
	return found, out.String(), nil
}

// nameOf returns "Type.Method" or "Function".
func nameOf(declaration ast.Decl) string {
	f, ok := declaration.(*ast.FuncDecl)
	switch {
	case !ok:
		return "var"
	case f.Recv == nil:
		return f.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*") + "." + f.Name.Name
}

// forBranches visits each if, and each case of a switch without a tag.
func forBranches(root ast.Node, visit func(test ast.Expr, body ...ast.Stmt)) {
	for node := range ast.Preorder(root) {
		if s, ok := node.(*ast.IfStmt); ok {
			visit(s.Cond, s.Body)
		} else if s, ok := node.(*ast.SwitchStmt); ok && s.Tag == nil {
			for _, statement := range s.Body.List {
				clause := statement.(*ast.CaseClause)
				for _, test := range clause.List {
					visit(test, clause.Body...)
				}
			}
		}
	}
}

func operands(e ast.Expr) []ast.Expr {
	e = ast.Unparen(e)
	if b, ok := e.(*ast.BinaryExpr); ok && (b.Op == token.LAND || b.Op == token.LOR) {
		return append(operands(b.X), operands(b.Y)...)
	}
	return []ast.Expr{e}
}

// decidingName matches functions that delete, skip or acknowledge.
var decidingName = regexp.MustCompile(`(^|\.)(?i:del|delete|remove|abort|drop|discard|skip|ack|acknowledge|commit)([A-Z]\w*)?$`)

// decides reports whether a statement has a call of such a function, or a continue.
func decides(s ast.Stmt) bool {
	for node := range ast.Preorder(s) {
		if call, ok := node.(*ast.CallExpr); ok && decidingName.MatchString(types.ExprString(call.Fun)) {
			return true
		}
		if branch, ok := node.(*ast.BranchStmt); ok && branch.Tok == token.CONTINUE {
			return true
		}
	}
	return false
}

// writeOverlay writes the files into dir, and returns the file that go build takes as -overlay.
func writeOverlay(dir string, files map[string]string) (string, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	for file, text := range files {
		overlay.Replace[file] = filepath.Join(dir, strings.ReplaceAll(file, "/", "_")+".txt")
		if err := os.WriteFile(overlay.Replace[file], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	index := filepath.Join(dir, "overlay.json")
	return index, os.WriteFile(index, text, 0o600)
}
