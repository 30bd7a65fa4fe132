package services

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"muster/catalog/api"
	"muster/cmd/muster/console/consoletest"
)

// copiesAt returns the responses of the agent on n1, which has the instance a. Each instance of its service is a word
// such as "a@n1@10.0.0.21:80@healthy".
func copiesAt(instances string) map[string]string {
	var considered []string
	for word := range strings.FieldsSeq(instances) {
		parts := strings.Split(word, "@")
		address, port, _ := strings.Cut(parts[2], ":")
		considered = append(considered, fmt.Sprintf(`{"ID": %q, "Node": %q, "Addresses": [%q], "Port": %s, %s}`,
			parts[0], parts[1], address, port, instanceStates[parts[3]]))
	}

	return map[string]string{
		"GET /v1/agent/service/a":       `200 {"Service": "web"}`,
		"GET /v1/agent/services":        `200 {"a": {"Service": "web"}}`,
		"GET /v1/agent/checks/standing": `200 [{"CheckID": "_service_maintenance:a", "ServiceID": "a"}, {"CheckID": "_node_maintenance"}]`,
		explainWeb: `200 {"Agent": {"Node": "n1", "Datacenter": "dc1"}, "Names": [{"Considered": [` +
			strings.Join(considered, ", ") + `]}]}`,
		"PUT /v1/agent/drain?reason=draining":             `200 {"Wait": "0s"}`,
		"PUT /v1/agent/drain?reason=draining&service=a":   `200 {"Wait": "0s"}`,
		"PUT /v1/agent/service/maintenance/a?enable=true": "200 ",
	}
}

const explainWeb = "GET /v1/dns/explain?name=web&tcp=&type=SRV"

func TestCopiesKeepAMachineInDNS(t *testing.T) {
	const own = "a@n1@10.0.0.21:80@healthy "

	for _, row := range []struct{ name, instances, through string }{
		{"a copy on another node", own + "a@n2@10.0.0.21:80@healthy", "n2"},
		{"it has another ID", own + "x@n2@10.0.0.21:80@healthy", "n2"},
		{"its host is out of reach", own + "a@n2@10.0.0.21:80@distant", "n2"},
		{"this copy is out already", "a@n1@10.0.0.21:80@critical a@n2@10.0.0.21:80@healthy", "n2"},
		{"a copy on the same node", own + "x@n1@10.0.0.21:80@healthy", `this host's instance "x"`},
		{"the other copy is out", own + "a@n2@10.0.0.21:80@drained", ""},
		{"another address", own + "a@n2@10.0.0.22:80@healthy", ""},
		{"another port", own + "a@n2@10.0.0.21:81@healthy", ""},
		{"another datacenter", own + "a@n2@10.0.0.21:80@remote", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			responses := copiesAt(row.instances + " b@n3@10.0.0.23:80@healthy")
			if row.through == "" {
				for _, command := range []string{"maint -enable", "drain", "drain -min-others 1"} {
					expectChange(t, responses, command+" -service a", "", true)
				}
				return
			}

			stays := "10.0.0.21:80 stays in DNS through " + row.through + ". To take out all copies"
			expectChange(t, responses, "maint -enable -service a", "Warning: "+stays, true)

			env := map[string]string{"CONSUL_HTTP_ADDR": consoletest.NewAgent(t, responses).Addr}
			stdout, stderr, code := consoletest.Run(t, program, "", env, "drain", "-service", "a")
			if code != 1 || !strings.Contains(stderr, `only this copy of "a" is drained: `+stays) {
				t.Errorf("drain exits with %d, and says %q", code, stderr)
			}
			if strings.Contains(stdout, "is drained") || strings.Contains(stdout, "is out of DNS") {
				t.Errorf("drain claims a success: %q", stdout)
			}
		})
	}
}

func TestDrainSucceedsIfTheCopiesLeaveMeanwhile(t *testing.T) {
	before := copiesAt("a@n1@10.0.0.21:80@drained a@n2@10.0.0.21:80@healthy")
	after := copiesAt("a@n1@10.0.0.21:80@drained a@n2@10.0.0.21:80@drained")

	// The first lookup is for the warnings, and the second follows the start of the drain.
	var lookups atomic.Int32
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request := r.Method + " " + r.URL.RequestURI()
		responses := before
		if request == explainWeb && lookups.Add(1) > 2 {
			responses = after
		}
		fmt.Fprint(w, strings.TrimPrefix(responses[request], "200 "))
	}))
	t.Cleanup(agent.Close)

	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.URL}, "drain", "-service", "a")
	if code != 0 || strings.Count(stdout, "waiting") != 2 {
		t.Errorf("drain exits with %d, want a second wait for the caches and a success:\n%s%s", code, stdout, stderr)
	}
}

func TestMinOthersCountsEndpoints(t *testing.T) {
	const (
		first  = "a@n1@10.0.0.21:80@healthy a@n2@10.0.0.21:80@healthy a@n3@10.0.0.21:80@healthy "
		second = "b@n1@10.0.0.22:80@critical b@n2@10.0.0.22:80@healthy b@n3@10.0.0.22:80@healthy"
	)

	for _, row := range []struct {
		name, instances, args, says string
		drains                      bool
	}{
		{"its own copies do not count", first, "-service a -min-others 1", "has 0 other healthy instances", false},
		{"another machine counts once", first + second, "-service a -min-others 2", "has 1 other healthy instance,", false},
		{"a machine outlasts the node that checks it", first, "-stay -min-others 1", "stays in DNS", true},
		{"and counts once", first, "-stay -min-others 2", "has 1 other healthy instance,", false},
		{
			"workers without a port are separate programs", "a@n1@10.0.0.1:0@healthy b@n1@10.0.0.1:0@healthy c@n1@10.0.0.1:0@healthy",
			"-service a -min-others 2", "", true,
		},
		{
			"a machine without a port still has copies", "a@n1@10.0.0.21:0@healthy a@n2@10.0.0.21:0@healthy",
			"-service a -min-others 1", "has 0 other healthy instances", false,
		},
		{
			"each node has its own loopback", "a@n1@127.0.0.1:80@healthy a@n2@127.0.0.1:80@healthy a@n3@127.0.0.1:80@healthy",
			"-service a -min-others 2", "", true,
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			expectChange(t, copiesAt(row.instances), "drain "+row.args, row.says, row.drains)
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
