package agent

import "testing"

// An agent without servers is ready for as long as it answers DNS.
func TestReadinessFollowsDNS(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := startCluster(t, 1, 1)
		strict := c.start(setup{name: "strict", client: true, dataDir: t.TempDir(), files: map[string]string{
			"dns.json": `{"dns_config": {"allow_stale": false}}`,
		}})
		strict.shows("/v1/health/ready", 200, "ready")

		c.kill(c.by["s1"])

		strict.shows("/v1/health/ready", 503, "DNS answers SERVFAIL")
		c.by["c1"].want("GET", "/v1/health/ready", "", 200, "ready")
	})
}
