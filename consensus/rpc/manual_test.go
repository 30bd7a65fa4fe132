package rpc

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"muster/catalog/acl"
)

// manualRoutes returns the routes in the table of DESIGN.md, each with the content of its column "needs".
func manualRoutes(t *testing.T) map[string]string {
	t.Helper()
	page, err := os.ReadFile("DESIGN.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| request to the server port | needs |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	route := regexp.MustCompile("`(/rpc/[^`]+)`")
	needs := map[string]string{}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		for _, m := range route.FindAllStringSubmatch(cells[1], -1) {
			needs[m[1]] = cells[2]
		}
	}
	return needs
}

// TestManualRoutes checks that the table in DESIGN.md has exactly the routes of the server port, and names their callers.
func TestManualRoutes(t *testing.T) {
	rows, permission := manualRoutes(t), regexp.MustCompile("`(acl|node):write`")
	for name := range routes {
		if rows[name] == "" {
			t.Errorf("DESIGN.md has no row for %s", name)
		}
	}
	for name, needs := range rows {
		route, exists := routes[name]
		if !exists {
			t.Errorf("DESIGN.md has a row for %s, which is no route", name)
			continue
		}
		c := route.callers
		for phrase, want := range map[string]bool{
			"the right to speak raft": c.serversOnly,
			"a server certificate":    c.certificate == serverCertificate,
			"a certificate":           c.certificate == anyCertificate,
			":write`":                 c.token != nil,
		} {
			if said := strings.Contains(needs, phrase); said != want {
				t.Errorf("%s: DESIGN.md says %q: %v, want %v", name, phrase, said, want)
			}
		}
		if m := permission.FindStringSubmatch(needs); c.token != nil && (m == nil || !tokenPasses(t, c, m[1], "write") || tokenPasses(t, c, m[1], "read")) {
			t.Errorf("%s needs another permission than DESIGN.md says:%s", name, needs)
		}
	}
}

// tokenPasses reports whether a token with one level on all of a resource is among the callers.
func tokenPasses(t *testing.T, c callers, resource, level string) bool {
	t.Helper()
	rule := map[string]string{"acl": `acl = %q`, "node": `node_prefix "" { policy = %q }`}[resource]
	rules, err := acl.ParseRules(fmt.Sprintf(rule, level))
	if err != nil {
		t.Fatal(err)
	}
	a := matrixAccess{}
	r := httptest.NewRequest(http.MethodGet, "/?"+nodeParam+"=n1", nil)
	return c.token(a, r, acl.Caller{Authorizer: acl.Compile(acl.Deny, rules)}) == nil
}
