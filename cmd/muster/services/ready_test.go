package services

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/muster/console"
	"muster/cmd/muster/console/consoletest"
)

func TestReadyForAnInstance(t *testing.T) {
	const (
		service = "GET /v1/agent/service/web-1"
		checks  = "GET /v1/agent/checks/standing"
		dns     = "GET /v1/dns/explain?name=web&tcp=&type=SRV"
	)
	// with returns an explanation with the healthy instance. The fields replace those of that instance.
	with := func(fields string) string {
		return `200 {"Agent": {"Node": "n1", "Datacenter": "dc1"}, "Names": [{"Considered": [
			{"Node": "n1", "ID": "web-1", "Port": 80, "Status": "passing", ` + fields + `}]}]}`
	}

	for _, c := range []struct{ name, request, response, failure string }{
		{"in the answer", dns, with(`"In": true`), ""},
		{"in the answer with a warning", dns, with(`"In": true, "Status": "warning"`), ""},
		{"left out by a limit", dns, with(`"Verdict": "not-drawn"`), ""},
		{"a stand-by", dns, with(`"Verdict": "stand-by"`), ""},
		{"another instance fails", checks, `200 [{"ServiceID": "web-2", "Status": "critical"}]`, ""},
		{"DNS lacks the failure yet", checks, `200 [{"CheckID": "a", "ServiceID": "web-1", "Status": "critical", "Output": "500"}]`,
			`check "a" is critical: 500`},
		{"a guard keeps it in", dns, with(`"In": true, "Status": "critical", "Checks": [{"CheckID": "disk", "Status": "critical"}]`),
			`check "disk" is critical`},
		{"out for another reason", dns, with(`"Verdict": "no-address", "Why": "has no address"`), "has no address"},
		{"the same ID on another node", dns, with(`"In": true, "Node": "n2"`), "DNS does not"},
		{"the same ID in another datacenter", dns, with(`"In": true, "Datacenter": "dc2"`), "DNS does not"},
		{"the former version", dns, with(`"In": true, "Port": 79`), "former port 79"},
		{"a new tag", service, `200 {"ID": "web-1", "Service": "web", "Port": 80, "Tags": ["v2"]}`, `its tag "v2"`},
		{"overridden tags", service, `200 {"ID": "web-1", "Service": "web", "Port": 80, "Tags": ["v2"], "EnableTagOverride": true}`, ""},
		{"a failure without output", checks,
			`200 [{"CheckID": "a", "ServiceID": "web-1", "Status": "passing", "LastProbe": {"Result": "critical"}}]`,
			`check "a" is failing`},
		{"a drain waits for a check", checks,
			`200 [{"ServiceID": "web-1", "Type": "maintenance", "Status": "critical"},
			{"CheckID": "a", "ServiceID": "web-1", "LastProbe": {"Result": "critical"}}]`, `check "a" is failing`},
		{"a drain waits for a probe that is still running", checks,
			`200 [{"ServiceID": "web-1", "Type": "maintenance", "Status": "critical"},
			{"CheckID": "a", "ServiceID": "web-1", "Awaited": true}]`, `waits for check "a"`},
		{"ACLs refuse it", dns, `200 {"Names": [{"Refused": ["ACL not found"]}]}`, "ACL not found"},
		{"not registered", service, "404 unknown", `no instance with the ID or the name "web-1"`},
		{"the agent is not ready", "GET /v1/health/ready", "503 loading", "loading"},
	} {
		responses := map[string]string{
			"GET /v1/health/ready": "200 ready",
			service:                `200 {"ID": "web-1", "Service": "web", "Port": 80}`,
			checks:                 "200 []",
			dns:                    with(`"In": true`),
		}
		responses[c.request] = c.response
		env := map[string]string{"MUSTER_HTTP_ADDR": consoletest.NewAgent(t, responses).Addr}

		_, stderr, code := consoletest.Run(t, console.Program{Commands: Commands}, "", env, "ready", "-service", "web-1")
		if (code == 1) != (c.failure != "") || code > 1 || !strings.Contains(stderr, c.failure) {
			t.Errorf("%s: exit code %d and %q, want %q", c.name, code, stderr, c.failure)
		}
	}
}

func TestReadyWaitsForANewProbe(t *testing.T) {
	for _, c := range []struct{ name, instance, interval, age, pending string }{
		{"no probe yet", "web", "10s", "", "a"},
		{"it began before the command", "web", "10s", "5.1s", "a"},
		{"it began after the command", "web", "10s", "4.9s", ""},
		{"slower than the wait", "web", "1h", "5.1s", ""},
		{"a TTL check", "web", "", "", ""},
		{"another instance", "web-2", "10s", "5.1s", ""},
	} {
		watch := &probeWatch{began: time.Now(), limit: time.Minute}
		checks := []api.CheckStanding{{CheckID: "a", ServiceID: c.instance, Interval: c.interval, LastProbe: &api.LastProbe{Age: c.age}}}
		if got := watch.pending("web", checks, watch.began.Add(5*time.Second)); got != c.pending {
			t.Errorf("%s: it waits for %q, want %q", c.name, got, c.pending)
		}
	}
}

func TestReadyRefusesBadFlags(t *testing.T) {
	for args, want := range map[string]string{"ready -service=": "-service is empty", "ready -wait -1s": "is negative"} {
		consoletest.Example{Args: args, Stderr: want, Code: 2}.Check(t, console.Program{Commands: Commands})
	}
}

func TestKeepTrying(t *testing.T) {
	failing := errors.New("a check fails")
	for _, c := range []struct {
		name    string
		limit   time.Duration
		answers []error // after these, the agent hangs
		want    string
	}{
		{"no limit", 0, []error{failing, nil}, "a check fails"},
		{"the agent starts", time.Minute, []error{&client.UnreachableError{}, failing, nil}, "<nil>"},
		{"the last try is cut short", time.Minute, []error{failing}, "after 1m0s: a check fails"},
		{"the agent is frozen", time.Minute, nil, "after 1m0s: the agent does not answer"},
		{"no permission", time.Minute, []error{&client.Error{Status: 403, Message: "no"}, nil}, "the agent answered 403: no"},
	} {
		synctest.Test(t, func(t *testing.T) {
			tries := 0
			err := keepTrying(t.Context(), c.limit, func(ctx context.Context) error {
				tries++
				if tries <= len(c.answers) {
					return c.answers[tries-1]
				}
				<-ctx.Done()
				return ctx.Err()
			})
			if fmt.Sprint(err) != c.want {
				t.Errorf("%s: %v, want %s", c.name, err, c.want)
			}
		})
	}
}
