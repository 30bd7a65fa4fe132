package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
)

// A fault is one small change of a source file. It wraps a piece of the source, so that the changed program can still
// behave like the original. The text in front and behind asks planted.Fault whether the fault is on.
type fault struct {
	file          string
	line          int
	start, end    int    // byte offsets of the wrapped piece
	before, after string // %s stands for the call of planted.Fault
	what          string
}

func (f fault) String() string { return fmt.Sprintf("%s:%d: %s", f.file, f.line, f.what) }

// uninteresting matches code whose faults say nothing about answers or data, or that only the race detector can find.
var uninteresting = regexp.MustCompile(`(?i)\b(log|logger|slog|metrics?)\.|\.(R?Lock|R?Unlock|Inc|Observe|Stop|Close)\(|\berr [!=]= nil|^(panic|cancel)\(`)

// findFaults lists the faults that a file can take.
func findFaults(name string, source []byte) ([]fault, error) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var found []fault
	add := func(node ast.Node, before, after, what string) {
		start, end := files.Position(node.Pos()), files.Position(node.End())
		text := string(source[start.Offset:end.Offset])
		if uninteresting.MatchString(text) {
			return
		}
		firstLine, _, _ := strings.Cut(text, "\n")
		found = append(found, fault{name, start.Line, start.Offset, end.Offset, before, after, "`" + firstLine + "` " + what})
	}
	// A condition calls planted.Fault only if the fault changes its value. So a call shows that a test has reached the fault.
	never := func(e ast.Expr) { add(e, "((", ") && !%s)", "is never true") }
	always := func(e ast.Expr) { add(e, "((", ") || %s)", "is always true") }
	var condition func(ast.Expr)
	condition = func(e ast.Expr) {
		operation, ok := ast.Unparen(e).(*ast.BinaryExpr)
		if ok && (operation.Op == token.LAND || operation.Op == token.LOR) {
			condition(operation.X)
			condition(operation.Y)
			return
		}
		never(e)
		always(e)
	}
	statements := func(list []ast.Stmt) {
		for _, s := range list {
			if canSkip(s) {
				add(s, "if !%s { ", " }", "is skipped")
			}
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.IfStmt:
			condition(n.Cond)
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				for _, e := range clause.(*ast.CaseClause).List {
					if n.Tag == nil {
						condition(e)
					}
				}
			}
		case *ast.BlockStmt:
			statements(n.List)
		case *ast.CaseClause:
			statements(n.Body)
		case *ast.CommClause:
			statements(n.Body)
		}
		return true
	})
	return found, nil
}

// canSkip reports whether a function still compiles when a statement becomes conditional.
func canSkip(s ast.Stmt) bool {
	switch s := s.(type) {
	case *ast.ExprStmt, *ast.IncDecStmt:
		return true
	case *ast.AssignStmt:
		return s.Tok != token.DEFINE
	}
	return false
}

// plant returns a file's source with its faults. A fault's number is its index in faults. Line numbers do not change.
func plant(name string, source []byte, faults []fault) []byte {
	type insertion struct {
		offset int
		rank   int // orders insertions at one offset, so that the wrappers nest
		text   string
	}
	afterPackage := regexp.MustCompile(`(?m)^package \w+`).FindIndex(source)[1]
	insertions := []insertion{{afterPackage, 0, `; import "` + switchImport + `"`}}
	for number, f := range faults {
		if f.file == name {
			call := fmt.Sprintf("planted.Fault(%d)", number)
			rank := (f.end-f.start)*len(faults) + number
			insertions = append(insertions,
				insertion{f.start, -rank, strings.Replace(f.before, "%s", call, 1)},
				insertion{f.end, rank, strings.Replace(f.after, "%s", call, 1)})
		}
	}
	slices.SortFunc(insertions, func(a, b insertion) int { return cmp.Or(a.offset-b.offset, a.rank-b.rank) })
	var changed []byte
	copied := 0
	for _, i := range insertions {
		changed = append(append(changed, source[copied:i.offset]...), i.text...)
		copied = i.offset
	}
	return append(changed, source[copied:]...)
}
