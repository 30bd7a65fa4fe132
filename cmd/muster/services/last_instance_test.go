package services

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"muster/catalog/client"
	"muster/cmd/muster/console/consoletest"
)

// instanceStates has the fields of an explained instance, by a word for its state.
var instanceStates = map[string]string{
	"healthy":  `"In": true, "Verdict": "answered", "Status": "passing"`,
	"stand-by": `"Verdict": "stand-by", "Status": "passing"`,
	"slow":     `"Verdict": "late", "Status": "passing", "Why": "slow"`,
	"distant":  `"Verdict": "out-of-reach", "Status": "passing", "OutOfReach": true`,
	"kept":     `"In": true, "Verdict": "answered", "Status": "critical"`,
	"critical": `"Verdict": "critical", "Status": "critical"`,
	"drained":  `"Verdict": "maintenance", "Status": "maintenance"`,
	"remote":   `"In": true, "Verdict": "answered", "Status": "passing", "Datacenter": "dc2"`,
}

// explained returns the response of the agent on n1. The instances are words such as "web1@n1:healthy".
func explained(instances string, stale bool) string {
	var considered []string
	for word := range strings.FieldsSeq(instances) {
		parts := strings.FieldsFunc(word, func(r rune) bool { return r == '@' || r == ':' })
		considered = append(considered, fmt.Sprintf(`{"ID": %q, "Node": %q, %s}`, parts[0], parts[1], instanceStates[parts[2]]))
	}

	return fmt.Sprintf(`200 {"Rcode": "NOERROR", "Stale": %t, "Agent": {"Node": "n1", "Datacenter": "dc1"}, "Names": [{"Considered": [%s]}]}`,
		stale, strings.Join(considered, ", "))
}

func TestLastInstance(t *testing.T) {
	const (
		last     = `Warning: this takes the last instance of "web" out of DNS`
		noOther  = `nothing is drained: "web" has 0 other healthy instances, and -min-others asks for 1`
		unknown  = `nothing is drained: cannot count the other instances of "web": `
		critical = `{"CheckID": "port", "ServiceID": "web1", "Status": "critical"}`
		replica  = `{"CheckID": "_service_tag:web1:primary", "ServiceID": "web1", "Status": "critical"}`
	)
	current := func(instances string) string { return explained(instances, false) }
	stale := func(instances string) string { return explained(instances, true) }

	for _, c := range []struct {
		name      string
		dns       string // the explanation of web
		ownCheck  string
		wholeNode bool
		warning   string // without the flag
		refusal   string // with -min-others 1
	}{
		{name: "another is healthy", dns: current("web1@n1:healthy web1@n2:healthy")},
		{name: "it is alone", dns: current("web1@n1:healthy"), warning: last, refusal: noOther},
		{name: "the other is down", dns: current("web1@n1:healthy web1@n2:critical"), warning: last, refusal: noOther},
		{name: "the other is drained", dns: current("web1@n1:healthy web1@n2:drained"), warning: last, refusal: noOther},
		{name: "the other is out of reach", dns: current("web1@n1:healthy web1@n2:distant"),
			warning: last + ": each other healthy one is out of this host's reach", refusal: "apart from 1 out of this host's reach"},
		{name: "a stand-by counts", dns: current("web1@n1:healthy web1@n2:stand-by")},
		{name: "one that a guard keeps does not", dns: current("web1@n1:healthy web1@n2:kept"), warning: last, refusal: noOther},
		{name: "nor does another datacenter", dns: current("web1@n1:healthy web1@n2:remote"), warning: last, refusal: noOther},
		{name: "a slow one fills the name, but is not ready", dns: current("web1@n1:healthy web1@n2:slow"), refusal: noOther},
		{name: "another on this node counts", dns: current("web1@n1:healthy web2@n1:healthy")},
		{name: "unless the node leaves", dns: current("web1@n1:healthy web2@n1:healthy"), wholeNode: true, warning: last, refusal: noOther},
		{name: "the node leaves beside another", dns: current("web1@n1:healthy web1@n2:healthy"), wholeNode: true},

		{name: "it is critical already", dns: current("web1@n1:critical")},
		{name: "it is drained already", dns: current("web1@n1:drained")},
		{name: "it is not in the catalog yet", dns: current("")},
		{name: "a guard keeps it", dns: current("web1@n1:kept"), ownCheck: critical, warning: last, refusal: noOther},

		{name: "no server, and another was healthy", dns: stale("web1@n1:healthy web1@n2:healthy"), refusal: unknown + "the agent's catalog is stale"},
		{name: "no server, and it is alone", dns: stale("web1@n1:healthy"), warning: last, refusal: unknown},
		{name: "no server, and it is out", dns: stale("web1@n1:drained")},
		{name: "no server, and the catalog lacks it", dns: stale(""), refusal: unknown},
		{name: "no catalog", dns: `200 {"Rcode": "SERVFAIL", "Names": [{}]}`, warning: "Warning: cannot tell", refusal: unknown + "DNS answers SERVFAIL"},
		{name: "DNS hides the service", dns: `200 {"Rcode": "REFUSED", "Names": [{}]}`, refusal: unknown},
		{name: "DNS is off", dns: "404 DNS is off", refusal: unknown},
		{name: "the token may not read nodes", dns: "403 Permission denied", refusal: unknown},
		{name: "the same, but it is critical", dns: "403 Permission denied", ownCheck: critical},
		{name: "the same, and only a tag's check fails", dns: "403 Permission denied", ownCheck: replica, refusal: unknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			responses := map[string]string{
				"GET /v1/agent/service/web1":                         `200 {"ID": "web1", "Service": "web"}`,
				"GET /v1/agent/services":                             `200 {"web1": {"Service": "web"}, "web2": {"Service": "WEB"}}`,
				"GET /v1/dns/explain?name=web&tcp=&type=SRV":         c.dns,
				"GET /v1/agent/checks/standing":                      `200 [` + c.ownCheck + `]`,
				"PUT /v1/agent/drain?reason=draining":                `200 {"Wait": "0s"}`,
				"PUT /v1/agent/drain?reason=draining&service=web1":   `200 {"Wait": "0s"}`,
				"PUT /v1/agent/leave":                                "200 ",
				"GET /v1/agent/checks":                               "200 {}",
				"PUT /v1/agent/maintenance?enable=true":              "200 ",
				"PUT /v1/agent/service/maintenance/web1?enable=true": "200 ",
			}
			target := " -service web1"
			if c.wholeNode {
				target = ""
			} else {
				responses["GET /v1/agent/services"] = "200 {}" // so the drain does not seem to have ended early
			}

			expectChange(t, responses, "maint -enable"+target, c.warning, true)
			expectChange(t, responses, "drain"+target, c.warning, true)
			expectChange(t, responses, "drain -min-others 1"+target, c.refusal, c.refusal == "")
		})
	}
}

// expectChange runs a command. If it changes the agent it must exit with 0, and otherwise with 1.
func expectChange(t *testing.T, responses map[string]string, args, message string, changes bool) {
	t.Helper()

	agent := consoletest.NewAgent(t, responses)
	_, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.Addr}, strings.Fields(args)...)

	changed := slices.ContainsFunc(agent.Requests, func(r string) bool { return strings.HasPrefix(r, "PUT") })
	if wantCode := map[bool]int{true: 0, false: 1}[changes]; changed != changes || code != wantCode {
		t.Errorf("%s: changes the agent: %t, exit code %d; want %t and %d", args, changed, code, changes, wantCode)
	}
	if !strings.Contains(stderr, message) || (message == "" && stderr != "") {
		t.Errorf("%s says %q, want %q", args, stderr, message)
	}
}

func TestMinOthersCounts(t *testing.T) {
	responses := map[string]string{
		"GET /v1/agent/service/web1":                       `200 {"Service": "web"}`,
		"GET /v1/agent/service/rpc":                        `200 {"Service": "com.example.Greeter"}`,
		"GET /v1/agent/services":                           "200 {}",
		"GET /v1/agent/checks/standing":                    "200 []",
		"GET /v1/dns/explain?name=web&tcp=&type=SRV":       explained("web1@n1:healthy a@n2:healthy b@n2:stand-by c@n2:critical", false),
		"PUT /v1/agent/drain?reason=draining&service=web1": `200 {"Wait": "0s"}`,
	}

	expectChange(t, responses, "drain -service web1 -min-others 2", "", true)
	expectChange(t, responses, "drain -service web1 -min-others 3", "has 2 other healthy instances, and -min-others asks for 3", false)
	expectChange(t, responses, "drain -service rpc -min-others 1", "its name is not valid there", false)
}

func TestMaintenanceOutlastsALookupThatHangs(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			<-r.Context().Done()
		}
	}))
	defer agent.Close()

	stdout, stderr, code := consoletest.Run(t, program, "", map[string]string{"CONSUL_HTTP_ADDR": agent.URL}, "maint", "-enable")
	if code != 0 || stdout != "Node maintenance is now enabled\n" || !strings.Contains(stderr, "no answer within 1s") {
		t.Errorf("exit code %d, %q and %q; want maintenance with a warning", code, stdout, stderr)
	}
}

func TestAnAgentOutOfReachIsDialledOnce(t *testing.T) {
	dials := 0
	agent, err := client.New(client.Config{Addr: "192.0.2.1:8500", Dial: func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
		dials++
		return nil, os.ErrDeadlineExceeded
	}})
	if err != nil {
		t.Fatal(err)
	}

	warnings, err := lastInstanceWarnings(t.Context(), agent, target{"web1", []string{"web1"}})
	if err == nil || len(warnings) > 0 || dials != 1 {
		t.Errorf("after %d dials: the warnings %q and the error %v; want only an error, which ends the command", dials, warnings, err)
	}
}
