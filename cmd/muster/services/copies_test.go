package services

import (
	"fmt"
	"testing"

	"muster/catalog/api"
)

func TestMaintenanceWarnsOfCopies(t *testing.T) {
	const stays = "Warning: 10.0.0.21:80 stays in DNS through n2. To take out all copies"

	instance := func(id, node, address string, port int, state string) string {
		return fmt.Sprintf(`{"ID": %q, "Node": %q, "Addresses": [%q], "Port": %d, %s}`, id, node, address, port, instanceStates[state])
	}

	for _, row := range []struct{ name, own, other, want string }{
		{"a copy on another node", "healthy", instance("a", "n2", "10.0.0.21", 80, "healthy"), stays},
		{"it has another ID", "healthy", instance("x", "n2", "10.0.0.21", 80, "healthy"), stays},
		{"this copy is out already", "critical", instance("a", "n2", "10.0.0.21", 80, "healthy"), stays},
		{"the other copy is out", "healthy", instance("a", "n2", "10.0.0.21", 80, "drained"), ""},
		{"another address", "healthy", instance("a", "n2", "10.0.0.22", 80, "healthy"), ""},
		{"another port", "healthy", instance("a", "n2", "10.0.0.21", 81, "healthy"), ""},
		{"the same node", "healthy", instance("x", "n1", "10.0.0.21", 80, "healthy"), ""},
		{"another datacenter", "healthy", instance("a", "n2", "10.0.0.21", 80, "remote"), ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			dns := fmt.Sprintf(`200 {"Agent": {"Node": "n1", "Datacenter": "dc1"}, "Names": [{"Considered": [%s, %s, %s]}]}`,
				instance("a", "n1", "10.0.0.21", 80, row.own), row.other, instance("b", "n3", "10.0.0.23", 80, "healthy"))
			responses := map[string]string{
				"GET /v1/agent/service/a":                         `200 {"Service": "web"}`,
				"GET /v1/agent/services":                          "200 {}",
				"GET /v1/agent/checks/standing":                   "200 []",
				"GET /v1/dns/explain?name=web&tcp=&type=SRV":      dns,
				"PUT /v1/agent/drain?reason=draining&service=a":   `200 {"Wait": "0s"}`,
				"PUT /v1/agent/service/maintenance/a?enable=true": "200 ",
			}

			for _, command := range []string{"maint -enable", "drain", "drain -min-others 1"} {
				expectChange(t, responses, command+" -service a", row.want, true)
			}
		})
	}
}

func TestLoopbackOfAnotherNodeIsNoCopy(t *testing.T) {
	on := func(node string) []*api.ExplainedInstance {
		return []*api.ExplainedInstance{{Node: node, Addresses: []string{"127.0.0.1"}, Port: 6379, In: true, Verdict: "answered"}}
	}

	if got := copyWarnings("cache", on("n1"), on("n2")); got != nil {
		t.Errorf("got the warnings %q", got)
	}
}
