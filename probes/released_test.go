package probes

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/restartstate"
)

// Release 0.4.0 wrote this journal, while a fast check passed.
func TestReleasedJournalIsRead(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/released")); err != nil {
		t.Fatal(err)
	}

	j, err := restartstate.Open(dir, "boot1", slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()

	want := savedCheck{
		Probe: "5bd11eda1d7bffde", Status: catalog.Passing, Earned: catalog.Passing,
		Successes: 1, Succeeded: true, Usual: 500 * time.Millisecond,
	}
	if got, _ := newSavedState(j).checks.Previous("service:web"); !got.equal(&want) {
		t.Errorf("the check is read as %+v, want %+v", got, want)
	}
}
