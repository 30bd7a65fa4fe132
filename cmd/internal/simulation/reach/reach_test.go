package reach

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestGapsOfSavedCounts(t *testing.T) {
	var files []string
	for _, c := range []Counts{{"route": {"/a": 1, "/b": 0, "/c": 0}}, {"route": {"/a": 0, "/d": 0}}} {
		files = append(files, filepath.Join(t.TempDir(), "counts"))
		if err := c.Save(files[len(files)-1]); err != nil {
			t.Fatal(err)
		}
	}
	sum, err := Load(files)
	want := []string{"no run reaches the route /b", "no run reaches the route /d", "no command is known", "/e is excused, but does not exist"}
	if got := sum.Gaps([]string{"/c", "/e"}, "route", "command"); err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

func TestRouter(t *testing.T) {
	r := NewRouter([]string{"/v1/query/{id}", "/v1/query/{id}/execute", "/v1/query"})
	for path, want := range map[string]string{"/v1/query/p": "/v1/query/{id}", "/v1/query/p/execute": "/v1/query/{id}/execute", "/v1/kv/a": ""} {
		if got := r.Template(path); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
}
