package mutants

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// anchor is where a piece of Go stands in a source. The piece is found by its tokens:
// comments, blanks and line breaks do not count. It must stand once in its scope, which is a
// function ("armReap", "TrimCheck.Step"), the case of one step ("TrimCheck.Step/trimDeleteSlots"),
// or the whole file ("").
func anchor(src, scope, piece string) (from, to int, err error) {
	lo, hi, err := scopeOf(src, scope)
	if err != nil {
		return 0, 0, err
	}
	in, want := tokens(src[lo:hi]), tokens(piece)
	found := 0
	for i := range len(in) - len(want) + 1 {
		if slices.EqualFunc(in[i:i+len(want)], want, func(a, b word) bool { return a.text == b.text }) {
			from, to = lo+in[i].from, lo+in[i+len(want)-1].to
			found++
		}
	}
	if found != 1 {
		return 0, 0, fmt.Errorf("%q occurs %d times in %s", firstLine(piece), found, scopeName(scope))
	}
	return from, to, nil
}

func scopeName(scope string) string {
	if scope == "" {
		return "the file"
	}
	return scope
}

// word is a token, and where it stands in its text.
type word struct {
	text     string
	from, to int
}

// tokens is the tokens of a piece of Go, but for the semicolons that end its lines.
func tokens(src string) (words []word) {
	var s scanner.Scanner
	file := token.NewFileSet().AddFile("", -1, len(src))
	s.Init(file, []byte(src), func(token.Position, string) {}, 0)
	for {
		pos, tok, text := s.Scan()
		switch {
		case tok == token.EOF:
			return words
		case tok == token.SEMICOLON && text != ";":
			continue
		case text == "":
			text = tok.String()
		}
		at := file.Offset(pos)
		words = append(words, word{text, at, at + len(text)})
	}
}

// scopeOf is where a scope stands in a source.
func scopeOf(src, scope string) (from, to int, err error) {
	if scope == "" {
		return 0, len(src), nil
	}
	set := token.NewFileSet()
	f, err := parser.ParseFile(set, "", src, parser.SkipObjectResolution)
	if err != nil {
		return 0, 0, err
	}
	name, step, stepped := strings.Cut(scope, "/")
	i := slices.IndexFunc(f.Decls, func(d ast.Decl) bool { fn, ok := d.(*ast.FuncDecl); return ok && funcName(fn) == name })
	if i < 0 {
		return 0, 0, fmt.Errorf("there is no function %s", name)
	}
	found := []ast.Node{f.Decls[i]}
	if stepped {
		found = nil
		ast.Inspect(f.Decls[i], func(n ast.Node) bool {
			if c, ok := n.(*ast.CaseClause); ok && slices.ContainsFunc(c.List, func(x ast.Expr) bool { id, ok := x.(*ast.Ident); return ok && id.Name == step }) {
				found = append(found, c)
			}
			return true
		})
	}
	if len(found) != 1 {
		return 0, 0, fmt.Errorf("%s has %d cases of %s", name, len(found), step)
	}
	return set.Position(found[0].Pos()).Offset, set.Position(found[0].End()).Offset, nil
}

// funcName is the name of a function, behind the type of its receiver: "TrimCheck.Step".
func funcName(d *ast.FuncDecl) string {
	if d.Recv == nil {
		return d.Name.Name
	}
	t := d.Recv.List[0].Type
	if p, ok := t.(*ast.StarExpr); ok {
		t = p.X
	}
	switch x := t.(type) {
	case *ast.IndexExpr:
		t = x.X
	case *ast.IndexListExpr:
		t = x.X
	}
	if id, ok := t.(*ast.Ident); ok {
		return id.Name + "." + d.Name.Name
	}
	return d.Name.Name
}
