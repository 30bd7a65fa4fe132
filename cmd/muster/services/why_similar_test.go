package services

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/client"
)

// agentWithNames lists the names that a token may read.
func agentWithNames(t *testing.T) *client.Client {
	lists := map[string]string{
		"/v1/catalog/services": `{"checkout": ["canary"], "web": []}`,
		"/v1/catalog/nodes":    `[{"Node": "server1"}]`,

		"/v1/dns/explain server1.node.consul": `{"Names": [{"Considered": [{"Node": "server1"}]}]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := strings.TrimSpace(r.URL.Path + " " + r.FormValue("name"))
		_, _ = w.Write([]byte(lists[request])) // the client notices a failure
	}))
	t.Cleanup(server.Close)

	agent, err := client.New(client.Config{Addr: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	return agent
}

func TestSimilarRows(t *testing.T) {
	agent := agentWithNames(t)

	for _, c := range []struct {
		name string
		read api.ExplainedName
		want string
	}{
		{"a mistyped service", api.ExplainedName{Service: "chekout"}, `did you mean the service "checkout"?`},
		{"a mistyped tag", api.ExplainedName{Service: "Checkout", Tag: "canry"}, `did you mean the tag "canary"?`},
		{"a mistyped node", api.ExplainedName{Node: "sever1"}, `did you mean the node "server1"?`},
		{"a node in place of a service", api.ExplainedName{Name: "server1.service.consul.", Service: "server1"},
			`"server1" is a node, and not a service. Its name is "server1.node.consul"`},
		{"neither of the two", api.ExplainedName{Name: "mail.service.consul.", Service: "mail"}, ""},
		{"nothing in the list is close", api.ExplainedName{Service: "secrt"}, ""},
		{"service and tag exist", api.ExplainedName{Service: "checkout", Tag: "canary"}, ""},
		{"a prepared query names the service", api.ExplainedName{Service: "chekout", Query: "q"}, ""},
	} {
		e := &api.Explanation{Rcode: "NXDOMAIN", Names: []api.ExplainedName{c.read}}

		var got string
		for _, row := range similarRows(t.Context(), agent, e) {
			got += row[1]
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestRefusalSuggestsAReadableService(t *testing.T) {
	agent := agentWithNames(t)
	refusal := &client.Error{Status: http.StatusForbidden, Message: "lacks permission 'service:read'"}

	for name, suggests := range map[string]bool{"chekout": true, "v1.chekout.service.consul": true, "secrt": false} {
		got := withSimilarService(t.Context(), agent, name, refusal).Error()
		if strings.Contains(got, `"checkout"`) != suggests || !strings.Contains(got, refusal.Message) {
			t.Errorf("%s: %q, want a suggestion: %v", name, got, suggests)
		}
	}
}
