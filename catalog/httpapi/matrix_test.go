package httpapi

import (
	"strings"
	"testing"
)

// TestMatrix has every method of every route asked with every kind of token.
func TestMatrix(t *testing.T) {
	g := newGuarded(t, nil)
	client := g.newClient()
	tried := map[string]bool{}
	for line := range strings.Lines(strings.TrimSpace(matrix)) {
		want, request, _ := strings.Cut(strings.TrimSpace(line), " ")
		if want == "" {
			continue
		}
		request, body, _ := strings.Cut(request, " < ")
		method, path, _ := strings.Cut(request, " ")
		bare, _, _ := strings.Cut(path, "?")
		if rt, _ := g.router.Match(bare); rt != nil {
			tried[strings.Replace(method, "HEAD", "GET", 1)+" "+rt.Template] = true
		}
		for name, agent := range map[string]*guarded{"server": g, "client": client} {
			got := ""
			for _, kind := range kinds {
				if g.populate() {
					client.follow(g)
				}
				got += agent.outcome(kind.name, method, path, body)
			}
			if got != want {
				t.Errorf("through a %s: %s %s", name, got, line)
			}
		}
	}
	for _, rt := range g.routes {
		for method := range rt.Methods {
			if !tried[method+" "+rt.Template] {
				t.Errorf("the matrix has no row for %s %s", method, rt.Template)
			}
		}
	}
}

// outcome is "-" for a request that is refused, "f" for an answer that leaves something out, "." for any other.
func (g *guarded) outcome(kind, method, path, body string) string {
	who := strings.Replace(kind, "none", "", 1)
	r := g.by(who, method, path, body)
	filtered := r.header.Get("X-Consul-Results-Filtered-By-Acls") == "true"
	switch {
	case r.status == 401:
		return "?"
	case r.status == 409 && strings.Contains(r.body, "Permission denied"): // a transaction
		return "-"
	case r.status != 403 && filtered:
		return "f"
	case r.status != 403:
		return "."
	case method != "HEAD" && !strings.HasPrefix(r.body, "Permission denied: ") && !strings.HasSuffix(r.body, "ACL not found"):
		return "(" + r.body + ")" // clients look for the words
	}
	return "-"
}
