package federation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"muster/catalog/view"
)

// newTestViews follows datacenters whose servers are never in reach.
func newTestViews(t *testing.T, broken *bool) (views *Views, logged *bytes.Buffer) {
	logged = new(bytes.Buffer)
	return &Views{
		Directory: &Directory{Datacenter: "DC1"}, followers: map[string]*follower{}, failed: map[string]bool{},
		open: func(dc string) (*view.View, error) {
			if *broken {
				return nil, errors.New("the disk is broken")
			}
			return view.New(view.Config{
				Logger: slog.New(slog.DiscardHandler),
				Open:   func(context.Context, uint64, bool) (io.ReadCloser, error) { return nil, errors.New("nobody there") },
			})
		},
		log: slog.New(slog.NewTextHandler(logged, nil)),
	}, logged
}

// TestFailuresAreLoggedOnce has views that cannot be opened, which is tried all the
// time, and more datacenters than are followed.
func TestFailuresAreLoggedOnce(t *testing.T) {
	broken := true
	views, logged := newTestViews(t, &broken)
	ctx, cancel := context.WithCancel(t.Context())
	follow := func(names ...string) {
		for _, dc := range views.admit(names, true) {
			views.follow(ctx, dc)
		}
	}
	if _, known := views.Find("dc5"); !known {
		t.Error("a datacenter is reported as unknown before the first attempt to follow it")
	}
	for range 3 {
		for i := range 2 * maxViews {
			follow(fmt.Sprintf("dc%d", i))
		}
	}
	if _, known := views.Find("dc5"); known {
		t.Error("a datacenter that is not followed is known")
	}
	if lines := strings.Count(logged.String(), "\n"); lines != maxViews || len(views.failed) != maxViews || len(views.followers) > 0 {
		t.Errorf("logged %d times with %d failed views, limit %d", lines, len(views.failed), maxViews)
	}
	broken = false
	follow("dc1", "DC2", "dc2", "../dc3")
	if v, known := views.Find("Dc2"); len(views.followers) != 1 || v == nil || !known {
		t.Error("one is followed when it can be, once; the own one never")
	}
	cancel()
	<-views.followers["dc2"].done
}

// TestSavedViews: what a client has on disk counts until a server says which datacenters there are.
func TestSavedViews(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"dc1", "dc1.seen", "us", "us.seen", "ap.damaged", "a b"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := savedViews(dir, "dc1"); !slices.Equal(got, []string{"us"}) {
		t.Error(got)
	}
	if got := savedViews("", "dc1"); got != nil {
		t.Error(got)
	}
}
