// Command platforms checks that muster compiles on other systems. It only runs the type checker and skips the function
// bodies of dependencies, so it is much faster than a build.
//
// Usage: go run ./contrib/test/platforms [GOOS/GOARCH ...]
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// platforms are the supported targets besides linux/amd64. contrib/docs/install.md lists them.
var platforms = []string{"linux/arm64", "darwin/arm64", "freebsd/amd64", "windows/amd64"}

func main() {
	wanted := platforms
	if len(os.Args) > 1 {
		wanted = os.Args[1:]
	}
	failed := false
	for _, platform := range wanted {
		if err := check(platform, "./cmd/muster"); err != nil {
			fmt.Fprintf(os.Stderr, "%s:\n%v\n", platform, err)
			failed = true
			continue
		}
		fmt.Println("ok", platform)
	}
	if failed {
		os.Exit(1)
	}
}

// source is a package in the output of "go list".
type source struct {
	Dir, ImportPath string
	GoFiles         []string
	ImportMap       map[string]string // import paths that resolve to another package, such as vendored ones
	Module          *struct{ Main bool }
}

// own reports whether the package is muster's.
func (s source) own() bool { return s.Module != nil && s.Module.Main }

// check returns the errors of a program and everything it imports on one platform.
func check(platform, program string) error {
	system, machine, ok := strings.Cut(platform, "/")
	if !ok {
		return fmt.Errorf("%q is no platform such as linux/arm64", platform)
	}
	sources, err := list(system, machine, program)
	if err != nil {
		return err
	}
	files := token.NewFileSet()
	parsed, err := parse(files, sources)
	if err != nil {
		return err
	}
	done := map[string]*types.Package{"unsafe": types.Unsafe}
	var errs []error
	for i, s := range sources { // dependencies come first
		if s.ImportPath == "unsafe" {
			continue
		}
		config := types.Config{
			IgnoreFuncBodies: !s.own(), Sizes: types.SizesFor("gc", machine),
			Importer: importer(func(path string) (*types.Package, error) {
				if mapped, ok := s.ImportMap[path]; ok {
					path = mapped
				}
				if p := done[path]; p != nil {
					return p, nil
				}
				return nil, fmt.Errorf("no package %s", path)
			}),
			Error: func(err error) { errs = append(errs, err) },
		}
		// Check's error is only the first of those that Error has received.
		done[s.ImportPath], _ = config.Check(s.ImportPath, files, parsed[i], nil)
	}
	return errors.Join(errs...)
}

type importer func(path string) (*types.Package, error)

func (i importer) Import(path string) (*types.Package, error) { return i(path) }

// list returns a program's packages, each after those it imports.
func list(system, machine, program string) ([]source, error) {
	command := exec.Command("go", "list", "-deps", "-json=Dir,ImportPath,GoFiles,ImportMap,Module", program)
	command.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+machine, "CGO_ENABLED=0")
	var stderr strings.Builder
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w: %s", err, stderr.String())
	}
	var all []source
	for decoder := json.NewDecoder(strings.NewReader(string(out))); ; {
		var s source
		if err := decoder.Decode(&s); err == io.EOF {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		all = append(all, s)
	}
}

// parse reads the files of all packages.
func parse(files *token.FileSet, sources []source) ([][]*ast.File, error) {
	parsed, errs := make([][]*ast.File, len(sources)), make([]error, len(sources))
	var group sync.WaitGroup
	for i, s := range sources {
		group.Go(func() {
			for _, name := range s.GoFiles {
				file, err := parser.ParseFile(files, filepath.Join(s.Dir, name), nil, parser.SkipObjectResolution)
				errs[i] = errors.Join(errs[i], err)
				parsed[i] = append(parsed[i], file)
			}
		})
	}
	group.Wait()
	return parsed, errors.Join(errs...)
}
