// Package names tests that the developers' pages name only code that exists. It parses the module, and imports none of it.
//
// A page writes a name in backticks, as Name or Type.Member, with or without its package in front. In a table, a cell with
// only the path of a Go file says that this file declares the names in the cell before it.
package names

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const repoRoot = "../../.."

var pages = []string{
	"contrib/development/tours.md",
	"contrib/development/terms.md",
	"contrib/development/bounds.md",
	"catalog/local/DESIGN.md",
	"consensus/DESIGN.md",
	"consensus/leader/DESIGN.md",
	"consensus/liveness/DESIGN.md",
}

// notNames look like names of Go, and are something else.
var notNames = []string{"peers.json", "peers.json.done", "serfHealth", "web.service.consul"}

func TestPagesNameExistingCode(t *testing.T) {
	root := os.DirFS(repoRoot)
	code := readCode(t, root)

	for _, page := range pages {
		text, err := fs.ReadFile(root, page)
		if err != nil {
			t.Fatal(err)
		}

		for _, fault := range code.faultsOf(string(text)) {
			t.Errorf("%s:%s", page, fault)
		}
	}
}

func TestFaults(t *testing.T) {
	code := readCode(t, fstest.MapFS{
		"shop/cart.go": {Data: []byte("package shop; type Cart[T any] struct{ items []T }; func (c *Cart[T]) Add() {}")},
		"shop/pay.go":  {Data: []byte("package shop; const maxSum = 1; type Bank interface{ Pay() }; func refund() {}")},
	})

	for _, tc := range []struct{ name, page, want string }{
		{"names that exist", "`Cart.Add`, `shop.Cart.items`, `Bank.Pay`, `maxSum` and `shop.refund`", ""},
		{"words, keys, files and commands", "`web`, `min_quorum`, `pay.go` and `GET /v1/kv`", ""},
		{"a missing function", "\n`addAll`", "2: addAll is not declared"},
		{"a method of another type", "`Bank.Add`", "1: Bank.Add is not declared"},
		{"a type of another package", "`bank.Cart`", "1: bank.Cart is not declared"},
		{"a row with the right file", "| `Bank`, `refund` | `shop/pay.go` | calls `Cart.Add` |", ""},
		{"a row with another file", "| `refund` | `shop/cart.go` | |", "1: shop/cart.go does not declare refund"},
		{"a row with a missing file", "| `refund` | `shop/gone.go` | |", "1: shop/gone.go does not declare refund"},
	} {
		if got := strings.Join(code.faultsOf(tc.page), "; "); got != tc.want {
			t.Errorf("%s: the faults are %q, want %q", tc.name, got, tc.want)
		}
	}
}

var (
	quoted   = regexp.MustCompile("`([^`]+)`")
	fileCell = regexp.MustCompile("^ *`(\\S+/\\S+\\.go)` *$")
	dotted   = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*(\.[A-Za-z][A-Za-z0-9]*)*$`)
)

// isName reports whether quoted text is a name of Go. A single word in lower case may be anything, and so is none.
func isName(text string) bool {
	if !dotted.MatchString(text) || strings.HasSuffix(text, ".go") || slices.Contains(notNames, text) {
		return false
	}

	return strings.Contains(text, ".") || text != strings.ToLower(text)
}

// declarations has the files that declare a name, for each form in which a page may write it.
type declarations map[string][]string

// faultsOf returns the wrong names of a page, each with its line.
func (d declarations) faultsOf(page string) []string {
	var faults []string

	for i, line := range strings.Split(page, "\n") {
		cells := strings.Split(line, "|")

		for n, cell := range cells {
			file := fileAfter(cells, n)

			for _, match := range quoted.FindAllStringSubmatch(cell, -1) {
				name := match[1]

				switch {
				case file != "" && !slices.Contains(d[name], file):
					faults = append(faults, fmt.Sprintf("%d: %s does not declare %s", i+1, file, name))
				case isName(name) && d[name] == nil:
					faults = append(faults, fmt.Sprintf("%d: %s is not declared", i+1, name))
				}
			}
		}
	}

	return faults
}

// fileAfter returns the path of the Go file in the cell after cell n, or "" if that cell has anything else.
func fileAfter(cells []string, n int) string {
	if n+1 == len(cells) {
		return ""
	}

	match := fileCell.FindStringSubmatch(cells[n+1])
	if match == nil {
		return ""
	}

	return match[1]
}

// readCode returns the declarations of all platforms. It includes the tests, because pages name them as examples.
func readCode(t *testing.T, root fs.FS) declarations {
	t.Helper()

	code := declarations{}
	visit := func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "testdata"):
			return fs.SkipDir
		case entry.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}

		return code.addFile(root, path)
	}

	if err := fs.WalkDir(root, ".", visit); err != nil {
		t.Fatal(err)
	}

	return code
}

func (d declarations) addFile(root fs.FS, path string) error {
	source, err := fs.ReadFile(root, path)
	if err != nil {
		return err
	}

	file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}

	for _, name := range namesOf(file) {
		withPackage := file.Name.Name + "." + name
		d[name] = append(d[name], path)
		d[withPackage] = append(d[withPackage], path)
	}

	return nil
}

// namesOf returns what a file declares at its top level. Methods and fields have the form Type.Member.
func namesOf(file *ast.File) []string {
	var names []string

	ast.Inspect(file, func(node ast.Node) (descend bool) {
		switch node := node.(type) {
		case *ast.File, *ast.GenDecl:
			return true
		case *ast.FuncDecl:
			names = append(names, funcName(node))
		case *ast.TypeSpec:
			names = append(names, node.Name.Name)
			names = append(names, membersOf(node)...)
		case *ast.ValueSpec:
			for _, name := range node.Names {
				names = append(names, name.Name)
			}
		}

		return false
	})

	return names
}

func funcName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}

	// The receiver may be a pointer, and may have type parameters. Its first identifier is always the type.
	for node := range ast.Preorder(f.Recv.List[0].Type) {
		if receiver, is := node.(*ast.Ident); is {
			return receiver.Name + "." + f.Name.Name
		}
	}

	return f.Name.Name
}

// membersOf returns the fields of a struct, or the methods of an interface.
func membersOf(spec *ast.TypeSpec) []string {
	var fields []*ast.Field

	switch body := spec.Type.(type) {
	case *ast.StructType:
		fields = body.Fields.List
	case *ast.InterfaceType:
		fields = body.Methods.List
	}

	var members []string
	for _, field := range fields {
		for _, name := range field.Names {
			members = append(members, spec.Name.Name+"."+name.Name)
		}
	}

	return members
}
