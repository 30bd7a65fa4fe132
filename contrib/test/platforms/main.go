// Command platforms checks that muster and its tests compile on other systems. It only runs the type checker and skips
// the function bodies of dependencies, so it is much faster than a build.
//
// Usage: go run ./contrib/test/platforms [GOOS/GOARCH ...]
package main

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
)

// platforms are the supported targets besides linux/amd64. contrib/docs/run/install.md lists them.
// linux/arm has no release. It stands for the machines whose int has 32 bits, where a large constant does not compile.
var platforms = []string{"linux/arm64", "linux/arm", "darwin/arm64", "freebsd/amd64", "windows/amd64"}

// selections returns the arguments of "go list" for each build that must work on a system.
func selections(system string) [][]string {
	if system == "windows" { // no agent runs there, and most tests need one
		return [][]string{{"./cmd/muster"}}
	}

	return [][]string{
		{"-test", "./..."},
		{"-test", "-tags", "long,full", "./..."},
	}
}

func main() {
	debug.SetGCPercent(200) // the syntax trees stay until the end, so most collections free little

	wanted := platforms
	if len(os.Args) > 1 {
		wanted = os.Args[1:]
	}

	trees := newTrees()
	failed := false
	for _, platform := range wanted {
		if err := check(trees, platform); err != nil {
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

// check returns the errors that the module in the working directory has on one platform.
func check(trees *trees, platform string) error {
	system, machine, ok := strings.Cut(platform, "/")
	if !ok {
		return fmt.Errorf("%q is no platform such as linux/arm64", platform)
	}

	c := newChecker(trees, machine)
	for _, selection := range selections(system) {
		sources, err := list(system, machine, selection)
		if err != nil {
			return err
		}

		if err := trees.parse(sources); err != nil {
			return err
		}

		c.checkAll(sources)
	}

	return errors.Join(c.errs...)
}
