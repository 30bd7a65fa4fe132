package agent

import (
	"strings"
	"testing"

	"muster/catalog/client"
)

func TestDeregisterWarnsOfAFile(t *testing.T) {
	a := startAgent(t, "", map[string]string{"a.json": webAndDB})
	a.mustPut("/v1/agent/service/register", `{"Name": "by-http"}`)

	var warning string
	c, err := client.New(client.Config{Addr: a.Agent.http.Addrs()[0].String(), Warn: func(text string) { warning = text }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	for id, returns := range map[string]bool{"db": true, "by-http": false} {
		warning = ""
		err := c.DeregisterService(t.Context(), id)
		if err != nil || strings.Contains(warning, "brings it back") != returns {
			t.Errorf("%s: the warning is %q, and the error %v", id, warning, err)
		}
	}
}
