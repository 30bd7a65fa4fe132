package agent

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Every GET endpoint has the same status on a client as on a server. Missing data gives an empty response, not an
// error.
func TestClientsAnswerWhatServersDo(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, 1)
	server, client := c.by["s1"], c.by["c1"]
	server.want("PUT", "/v1/kv/key", "v", 200, "true")
	fill := strings.NewReplacer("{key}", "key", "{node}", "s1", "{service}", "consul", "{name}", "consul", "{state}", "any", "{gateway}", "gw", "{file}", "",
		"{id}", "none")
	page, err := os.ReadFile("../../../contrib/docs/http.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "## All endpoints")
	table, _, _ = strings.Cut(table, "\n## ")
	tried := 0
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		if len(cells) < 4 || !strings.Contains(cells[1], "GET") {
			continue
		}
		for _, m := range regexp.MustCompile("`(/v1/[^`]*)`").FindAllStringSubmatch(cells[2], -1) {
			if strings.Contains(m[1], "stream") || strings.HasSuffix(m[1], "/monitor") || strings.HasSuffix(m[1], "/snapshot") {
				continue // these stream or are large
			}
			for _, path := range []string{fill.Replace(m[1]), fill.Replace(m[1]) + "?wan=1"} {
				tried++
				want, told := server.call("GET", path, "")
				if got, body := client.call("GET", path, ""); got != want {
					t.Errorf("GET %s: %d %s, and by the server %d %s", path, got, body, want, told)
				}
			}
		}
	}
	if tried < 100 {
		t.Errorf("only %d requests were compared", tried)
	}
	client.want("GET", "/v1/agent/members?wan=1", "", 200, "[]")
}

// Consul's test kit sets an HTTPS port without a certificate.
func TestHTTPSWithoutCertificate(t *testing.T) {
	t.Parallel()
	a := startAgent(t, "", map[string]string{"https.json": `{"ports": {"https": 0}}`})
	if len(a.Agent.http.TLSAddrs()) != 1 {
		t.Fatal("HTTPS is not served")
	}
	if _, err := a.http.Get("https://" + a.Agent.http.TLSAddrs()[0].String()); err == nil || !strings.Contains(err.Error(), "tls") {
		t.Errorf("a connection without a certificate: %v", err)
	}
}
