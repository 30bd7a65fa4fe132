package services

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"muster/catalog"
	"muster/cmd/muster/console/consoletest"
)

// withoutDNS adds the lookups of -service and of a last instance to an example. The agent denies them, or has no services.
func withoutDNS(e consoletest.Example) consoletest.Example {
	return withTargetLookup(withLastInstanceLookup(e))
}

// withTargetLookup adds the request that asks whether the value of -service is an ID.
func withTargetLookup(e consoletest.Example) consoletest.Example {
	if _, after, found := strings.Cut(e.Args, "-service "); found && e.Requests != "" {
		lookup := "GET /v1/agent/service/" + url.PathEscape(strings.Fields(after)[0])
		e.Responses[lookup] = "403 Permission denied"
		e.Requests = lookup + "\n" + e.Requests
	}
	return e
}

func withLastInstanceLookup(e consoletest.Example) consoletest.Example {
	start := regexp.MustCompile(`(?m)^PUT /v1/agent/(drain|.*enable=true).*`).FindString(e.Requests)
	if start == "" {
		return e
	}

	lookup, response := "GET /v1/agent/services", "200 {}"
	if _, after, found := strings.Cut(e.Args, "-service "); found {
		lookup, response = "GET /v1/agent/service/"+strings.Fields(after)[0], "403 Permission denied"
	}

	e.Responses[lookup] = response
	requests := lookup + "\n" + start
	if strings.Contains(start, "drain") && strings.Contains(start, "service=") && strings.HasPrefix(e.Responses[start], "200") {
		requests += strings.Repeat("\n"+lookup, 2) // for copies, before and after the wait
	}

	e.Requests = strings.Replace(e.Requests, start, requests, 1)
	return e
}

func TestDrain(t *testing.T) {
	const node, web = "PUT /v1/agent/drain?reason=draining", "PUT /v1/agent/drain?reason=update&service=web"
	const leave, checks, back = "PUT /v1/agent/leave", "GET /v1/agent/checks", "PUT /v1/agent/maintenance?enable=false"
	const standing = checks + "/standing"
	const drained = `200 [{"CheckID": "_node_maintenance"}, {"CheckID": "_service_maintenance:web", "ServiceID": "web"}]`
	const refusal = "409 the other servers could not elect a leader"
	for _, e := range []consoletest.Example{
		{Args: "drain", Responses: map[string]string{checks: "200 {}", node: `200 {"Wait":"1ms"}`, leave: "200 "}, Requests: checks + "\n" + node + "\n" + leave,
			Stdout: "The node is out of DNS answers, waiting 1ms for cached answers to expire\nGraceful leave complete\n"},
		{Args: "drain", Responses: map[string]string{checks: "200 {}", node: `200 {"Wait":"1ms"}`, leave: refusal, back: "200 "},
			Requests: checks + "\n" + node + "\n" + leave + "\n" + back, Code: 1, Stderr: "could not elect a leader",
			Stdout: "The node is out of DNS answers, waiting 1ms for cached answers to expire\n" +
				"The cluster needs this agent: it does not leave, and the node is back in DNS answers\n"},
		{Args: "drain", Responses: map[string]string{checks: `200 {"_node_maintenance": {}}`, node: `200 {"Wait":"1ms"}`, leave: refusal},
			Requests: checks + "\n" + node + "\n" + leave, Code: 1, Stderr: "could not elect a leader",
			Stdout: "The node is out of DNS answers, waiting 1ms for cached answers to expire\n"},
		{Args: "drain -stay -wait 2ms", Responses: map[string]string{node: `200 {"Wait":"1h"}`, standing: drained},
			Requests: node + "\n" + standing,
			Stdout:   "The node is out of DNS answers, waiting 2ms for cached answers to expire\nThe node is drained\n"},
		{Args: "drain -service web -reason update", Responses: map[string]string{web: `200 {"Wait":"1ms"}`, standing: drained},
			Requests: web + "\n" + standing,
			Stdout:   "Service \"web\" is out of DNS answers, waiting 1ms for cached answers to expire\nService \"web\" is drained\n"},
		{Args: "drain -service web -reason update", Responses: map[string]string{web: `404 this agent has no service with id "web"`}, Requests: web, Code: 1, Stderr: "no service"},
		{Args: "drain -stay", Responses: map[string]string{node: `200 {"Wait":"soon"}`}, Requests: node, Code: 1, Stderr: "a wait of"},
		{Args: "drain -wait=-1s", Code: 2, Stderr: "-wait is negative"},
		{Args: "drain -min-others -1", Code: 2, Stderr: "-min-others -1 is negative"},
		{Args: "drain -end -wait 1s", Code: 2, Stderr: "-end cannot be combined with -wait"},
		{Args: "drain web", Code: 2, Stderr: "unexpected argument"},
	} {
		withoutDNS(e).Check(t, program)
	}
}

func TestADrainThatEndsEarly(t *testing.T) {
	const (
		node      = "PUT /v1/agent/drain?reason=draining"
		web       = node + "&service=web"
		checks    = "GET /v1/agent/checks/standing"
		instances = "GET /v1/agent/services"

		started = `200 {"Wait":"1ms"}`
		row     = `200 [{"CheckID": "_service_maintenance:web", "ServiceID": "web", `
		notes   = `"Notes": "` + catalog.DrainOverNotes + `"`
		waiting = " is out of DNS answers, waiting 1ms for cached answers to expire\n"
		success = `Service "web"` + waiting + "Service \"web\" is drained\n"
	)

	for name, e := range map[string]consoletest.Example{
		"the node is back": {
			Args: "drain -stay", Requests: node + "\n" + checks,
			Responses: map[string]string{node: started, checks: "200 []"},
			Code:      1, Stdout: "The node" + waiting, Stderr: "drain again",
		},
		"the instance is back": {
			Args: "drain -service web", Requests: web + "\n" + checks + "\n" + instances,
			Responses: map[string]string{web: started, checks: "200 []", instances: `200 {"web": {}}`},
			Code:      1, Stdout: `Service "web"` + waiting, Stderr: "drain again",
		},
		"the instance returns with its next probe": {
			Args: "drain -service web", Requests: web + "\n" + checks,
			Responses: map[string]string{web: started, checks: row + `"DrainOver": true}]`},
			Code:      1, Stdout: `Service "web"` + waiting, Stderr: "drain again",
		},
		"the notes decide nothing": {
			Args: "drain -service web", Requests: web + "\n" + checks,
			Responses: map[string]string{web: started, checks: row + notes + `, "DrainOver": false}]`},
			Stdout:    success,
		},
		"the instance has deregistered": {
			Args: "drain -service web", Requests: web + "\n" + checks + "\n" + instances,
			Responses: map[string]string{web: started, checks: "200 []", instances: "200 {}"},
			Stdout:    success,
		},
		"the agent cannot say": {
			Args: "drain -service web", Requests: web + "\n" + checks,
			Responses: map[string]string{web: started, checks: "500 stopping"},
			Stdout:    success, Stderr: "cannot confirm",
		},
	} {
		t.Run(name, func(t *testing.T) { withoutDNS(e).Check(t, program) })
	}
}
