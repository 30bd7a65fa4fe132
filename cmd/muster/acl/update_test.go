package acl

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

// Somebody else changes the description between the command's read and its write.
func TestAnUpdateStartsOverWithTheSameInput(t *testing.T) {
	const id = "10000000-0000-4000-8000-000000000001"

	var mu sync.Mutex
	stored := `{"Name": "p", "Description": "old", "Hash": "AQ=="}`
	var written []string

	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()

		switch {
		case r.Method == http.MethodGet:
			fmt.Fprint(w, stored)
			stored = `{"Name": "p", "Description": "theirs", "Hash": "Ag=="}`
		case r.URL.Query().Get("if-hash") == "01":
			w.WriteHeader(http.StatusPreconditionFailed)
		default:
			body, _ := io.ReadAll(r.Body)
			written = append(written, string(body))
			fmt.Fprint(w, stored)
		}
	}))
	defer agent.Close()

	env := map[string]string{"MUSTER_HTTP_ADDR": agent.URL}
	_, stderr, code := consoletest.Run(t, program, "mine", env, "acl", "policy", "update", "-id", id, "-rules", "-")

	mu.Lock()
	defer mu.Unlock()
	hasBoth := func(body string) bool { return strings.Contains(body, `"Description":"theirs","Rules":"mine"`) }
	if code != 0 || len(written) != 1 || !slices.ContainsFunc(written, hasBoth) {
		t.Errorf("got exit code %d, %q and the writes %q, want one write with both changes", code, stderr, written)
	}
}
