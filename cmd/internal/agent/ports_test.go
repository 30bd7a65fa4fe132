package agent

import (
	"strings"
	"testing"
)

// A client registers named ports as a server does.
func TestClientsKeepNamedPorts(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	c.by["s1"].followsAllRules()
	client := c.by["c1"]
	client.want("PUT", "/v1/agent/service/register", `{"Name": "web", "Ports": [{"Name": "http", "Port": 80, "Default": true}]}`, 200, "")
	if _, body := client.call("GET", "/v1/health/service/web", ""); !strings.Contains(body, `"Ports":[{"Name":"http","Port":80,"Default":true}]`) {
		t.Errorf("the catalog says %s", body)
	}
}
