package agent

import (
	"encoding/json"
	"slices"
	"testing"

	"muster/catalog/api"
)

// Nothing listens at the target. The checks stay below their threshold of failures, so the instance keeps waiting.
func TestTheAPINamesTheChecksThatADrainAwaits(t *testing.T) {
	const web = `{"service": {
		"name": "web", "address": "192.0.2.1",
		"checks": [
			{"id": "port", "tcp": "127.0.0.1:1", "interval": "10s", "status": "passing", "failures_before_critical": 99},
			{"id": "rare", "tcp": "127.0.0.1:1", "interval": "10m", "status": "passing", "failures_before_critical": 99}]}}`

	inVirtualTime(t, func(t *virtualT) {
		a := startAgent(t, "", map[string]string{"web.json": web})
		a.call("PUT", "/v1/agent/drain?service=web", "")
		a.want("PUT", "/v1/agent/service/maintenance/web?enable=false", "", 200, "")

		read := func(path string, into any) {
			_, body := a.call("GET", path, "")
			if err := json.Unmarshal([]byte(body), into); err != nil {
				t.Fatalf("%s: %v: %s", path, err, body)
			}
		}

		var standings []api.CheckStanding
		read("/v1/agent/checks/standing?filter=Awaited==true", &standings)
		if len(standings) != 1 || standings[0].CheckID != "port" {
			t.Errorf("the agent awaits %+v, want only port", standings)
		}

		var e api.Explanation
		read("/v1/dns/explain?name=web", &e)
		awaited := slices.DeleteFunc(e.Names[0].Considered[0].Checks, func(c api.ExplainedCheck) bool { return !c.Awaited })
		if len(awaited) != 1 || awaited[0].CheckID != "port" {
			t.Errorf("the explanation awaits %+v, want only port", awaited)
		}
	})
}
