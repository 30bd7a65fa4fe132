package launcher

import (
	"go/build"
	"slices"
	"testing"
)

// With any other import, Go may initialize the whole program before each run of a check. Package child tests the rest.
func TestOnlySyscallIsImported(t *testing.T) {
	self, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}

	if !slices.Equal(self.Imports, []string{"syscall"}) {
		t.Errorf("the package imports %v", self.Imports)
	}
}
