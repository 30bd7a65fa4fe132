// Package layers tests the direction of imports in the module.
package layers

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// layers lists the subtrees of the module, lowest layer first. A package belongs to the longest subtree that contains
// it, so a new subpackage needs no entry. It may import its own subtree and lower layers. Subtrees in the same layer
// are independent of each other. Test files may import anything.
var layers = [][]string{
	// Code that knows nothing about the catalog.
	{"catalog/pkg"},
	{"metrics", "probes/child", "cmd/internal/image", "cmd/internal/terminal", "contrib/docs", "contrib/testkit"},
	// The data model: rows, then commands and API types, then the state machine and the API client.
	{"catalog"},
	{"catalog/command", "catalog/api"},
	{"catalog/state", "catalog/client", "catalog/watch"},
	// Copies and sources of the state.
	{"catalog/admission", "catalog/archive", "catalog/inbox", "catalog/local", "catalog/source", "catalog/timeline", "catalog/view"},
	// ACLs as one agent applies them to all of these.
	{"catalog/acl/auth"},
	// Network protocols. Only the layers above connect them.
	{"catalog/httpapi", "consensus", "dns", "probes"},
	// Configuration and diagnostics, the agent, and programs.
	{"cmd/internal"},
	{"cmd/internal/agent"},
	{"cmd/muster", "contrib"},
}

// libraryOwners lists the libraries that only some directories, with their subdirectories, may import.
var libraryOwners = map[string][]string{
	"charm.land/bubbletea/v2":             {"cmd/internal/tools/top"},
	"github.com/go-jose/go-jose/v4":       {"catalog/httpapi/internal/login"},
	"github.com/hashicorp/memberlist":     {"consensus/gossip"},
	"github.com/hashicorp/raft":           {"consensus"},
	"github.com/hashicorp/serf":           {"consensus/gossip"},
	"github.com/miekg/dns":                {"dns", "probes", "contrib/bench/dns", "cmd/internal/simulation"},
	"github.com/prometheus/client_golang": {"metrics"},
	"github.com/prometheus/common":        {"metrics"},
	"github.com/quic-go/quic-go":          {"dns"},
	"github.com/schollz/progressbar/v3":   {"cmd/muster"},
	"go.yaml.in/yaml/v4":                  {"catalog/source/kubernetes"},
	"github.com/urfave/cli/v2":            {"cmd/muster"},
}

const repoRoot = "../../.."

func TestImports(t *testing.T) {
	imports := readImports(t)
	for _, pkg := range slices.Sorted(maps.Keys(imports)) {
		if subtree, _ := locate(pkg); subtree == "" {
			t.Errorf("%s is in no layer", pkg)
			continue
		}
		for _, imported := range imports[pkg] {
			if err := checkImport(pkg, imported); err != nil {
				t.Error(err)
			}
		}
	}
	for _, subtree := range slices.Concat(layers...) {
		if _, err := os.Stat(filepath.Join(repoRoot, subtree)); err != nil {
			t.Errorf("stale entry in layers: %v", err)
		}
	}
}

func TestCheckImport(t *testing.T) {
	for _, c := range []struct {
		pkg, imported string
		allowed       bool
	}{
		{"dns", "muster/catalog/state", true},
		{"dns/new", "muster/dns/cookie", true},
		{"dns", "muster/probes/child", true},
		{"dns", "muster/probes", false},
		{"catalog", "muster/catalog/state", false},
		{"catalog/client", "muster/catalog/state", false},
		{"catalog/pkg/wait", "muster/catalog", false},
		{"cmd/internal/config", "muster/cmd/internal/agent", false},
		{"probes", "github.com/miekg/dns", true},
		{"catalog", "github.com/miekg/dns", false},
		{"consensus/rpc", "github.com/hashicorp/serf/coordinate", false},
		{"catalog", "strings", true},
	} {
		if err := checkImport(c.pkg, c.imported); (err == nil) != c.allowed {
			t.Errorf("%s imports %s: got %v, want allowed=%t", c.pkg, c.imported, err, c.allowed)
		}
	}
}

// checkImport returns an error if the package in the directory pkg may not use an import path.
func checkImport(pkg, imported string) error {
	if dir, ok := strings.CutPrefix(imported, "muster/"); ok {
		from, fromLayer := locate(pkg)
		to, toLayer := locate(dir)
		if from != to && toLayer >= fromLayer {
			return fmt.Errorf("%s imports %s, but %s is not in a layer below %s", pkg, dir, to, from)
		}
		return nil
	}
	for library, owners := range libraryOwners {
		if within(imported, library) && !slices.ContainsFunc(owners, func(owner string) bool { return within(pkg, owner) }) {
			return fmt.Errorf("%s imports %s, which belongs to %s", pkg, library, strings.Join(owners, " and "))
		}
	}
	return nil
}

// locate returns the longest subtree that contains a package, and its layer. The subtree is empty if there is none.
func locate(pkg string) (subtree string, layer int) {
	for i, subtrees := range layers {
		for _, s := range subtrees {
			if within(pkg, s) && len(s) > len(subtree) {
				subtree, layer = s, i
			}
		}
	}
	return subtree, layer
}

func within(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// readImports returns the imports of the product code by directory. Unlike "go list", it sees the files of all platforms.
func readImports(t *testing.T) map[string][]string {
	t.Helper()
	root, imports := os.DirFS(repoRoot), map[string][]string{}
	err := fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "testdata" || entry.Name() == "node_modules"):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(repoRoot, name), nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		list := imports[path.Dir(name)]
		for _, spec := range file.Imports {
			if imported := strings.Trim(spec.Path.Value, `"`); !slices.Contains(list, imported) {
				list = append(list, imported)
			}
		}
		imports[path.Dir(name)] = list
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(imports["cmd/muster"]) == 0 {
		t.Fatalf("%s is not the root of the module", repoRoot)
	}
	return imports
}
