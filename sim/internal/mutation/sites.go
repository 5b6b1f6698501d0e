package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// packages is the code that a sample is drawn from.
var packages = []string{
	"core/admin", "core/backup", "core/duty", "core/plan", "core/protocol", "core/reclaim", "core/restore", "core/serve",
}

// operator is a kind of mutation.
type operator string

const (
	negate         operator = "negate"
	shiftBound     operator = "shift bound"
	dropCompare    operator = "drop compare"
	dropWrite      operator = "drop write"
	dropAssignment operator = "drop assignment"
)

// site is one mutation of one piece of source.
type site struct {
	operator operator
	file     string // from the module's root
	line     int
	from, to int // offsets in the file
	text     string
	shifted  string // the comparison with its bound shifted
}

func (s *site) String() string {
	return fmt.Sprintf("%s:%d %s: %.110s", s.file, s.line, s.operator, strings.Join(strings.Fields(s.text), " "))
}

var (
	shifts      = map[token.Token]string{token.LSS: "<=", token.LEQ: "<", token.GTR: ">=", token.GEQ: ">"}
	txnElements = map[string]operator{
		"core.If": dropCompare, "core.IfMissing": dropCompare,
		"core.Put": dropWrite, "core.PutLeased": dropWrite, "core.Del": dropWrite, "core.DelRange": dropWrite,
	}
)

// readSites returns every site of the mutated packages, and their sources by file.
func readSites(root string) (sites []site, sources map[string]string, err error) {
	sources = map[string]string{}
	for _, pkg := range packages {
		entries, err := os.ReadDir(filepath.Join(root, pkg))
		if err != nil {
			return nil, nil, err
		}
		for _, e := range entries {
			file := pkg + "/" + e.Name()
			if !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				continue
			}
			src, err := os.ReadFile(filepath.Join(root, file))
			if err != nil {
				return nil, nil, err
			}
			found, err := sitesOf(file, string(src))
			if err != nil {
				return nil, nil, err
			}
			sites, sources[file] = append(sites, found...), string(src)
		}
	}
	return sites, sources, nil
}

// sitesOf returns the sites of one file. A site comes before those inside it.
func sitesOf(file, src string) (sites []site, err error) {
	set := token.NewFileSet()
	tree, err := parser.ParseFile(set, file, src, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	text := func(n ast.Node) string { return src[set.Position(n.Pos()).Offset:set.Position(n.End()).Offset] }
	add := func(op operator, n ast.Node) {
		at := set.Position(n.Pos())
		sites = append(sites, site{operator: op, file: file, line: at.Line, from: at.Offset, to: at.Offset + len(text(n)), text: text(n)})
	}
	for n := range ast.Preorder(tree) {
		for _, c := range conditionsOf(n) {
			add(negate, c)
		}
		for _, a := range assignmentsOf(n) {
			add(dropAssignment, a)
		}
		if b, ok := n.(*ast.BinaryExpr); ok && shifts[b.Op] != "" {
			add(shiftBound, b)
			sites[len(sites)-1].shifted = text(b.X) + shifts[b.Op] + text(b.Y)
		}
		if c, ok := n.(*ast.CallExpr); ok && txnElements[text(c.Fun)] != "" {
			add(txnElements[text(c.Fun)], c)
		}
	}
	return sites, nil
}

// conditionsOf returns the condition of an if, or those of a switch without a tag.
func conditionsOf(n ast.Node) (conditions []ast.Expr) {
	if s, ok := n.(*ast.IfStmt); ok {
		return []ast.Expr{s.Cond}
	}
	if s, ok := n.(*ast.SwitchStmt); ok && s.Tag == nil {
		for _, clause := range s.Body.List {
			if c, ok := clause.(*ast.CaseClause); ok {
				conditions = append(conditions, c.List...)
			}
		}
	}
	return conditions
}

// assignmentsOf returns the statements of a block that change variables and declare none.
func assignmentsOf(n ast.Node) (found []ast.Stmt) {
	var list []ast.Stmt
	switch n := n.(type) {
	case *ast.BlockStmt:
		list = n.List
	case *ast.CaseClause:
		list = n.Body
	}
	for _, s := range list {
		_, counts := s.(*ast.IncDecStmt)
		if a, assigns := s.(*ast.AssignStmt); counts || assigns && a.Tok != token.DEFINE {
			found = append(found, s)
		}
	}
	return found
}

// sample draws n sites, each as likely as any other, and keeps their order.
func sample(sites []site, seed uint64, n int) (drawn []site) {
	order := rand.New(rand.NewPCG(seed, 0)).Perm(len(sites))
	for _, i := range slices.Sorted(slices.Values(order[:min(n, len(sites))])) {
		drawn = append(drawn, sites[i])
	}
	return drawn
}

// wrapping returns what stands before and after the site as mutant n of a blended build.
func (s *site) wrapping(n int) (before, after string) {
	switch s.operator {
	case negate:
		return "(", fmt.Sprintf(") != mutated.Mutant(%d)", n)
	case shiftBound:
		return fmt.Sprintf("mutated.MutantBound(%d, ", n), ", " + s.shifted + ")"
	case dropAssignment:
		return fmt.Sprintf("if !mutated.Mutant(%d) { ", n), " }"
	default:
	}
	return fmt.Sprintf("mutated.MutantWrite(%d, ", n), ")"
}

// blend returns a file's source with all its mutants, each behind a switch.
func blend(file, src string, mutants []site) string {
	type insertion struct {
		at, order int
		text      string
	}
	clause := regexp.MustCompile(`(?m)^package \w+$`).FindStringIndex(src)
	all := []insertion{{clause[1], 0, `; import mutated "nova/core"`}}
	for n, m := range mutants {
		if m.file == file {
			before, after := m.wrapping(n)
			all = append(all, insertion{m.from, n, before}, insertion{m.to, -n, after})
		}
	}
	slices.SortFunc(all, func(a, b insertion) int { return cmp.Or(b.at-a.at, b.order-a.order) })
	for _, x := range all {
		src = src[:x.at] + x.text + src[x.at:]
	}
	return src
}
