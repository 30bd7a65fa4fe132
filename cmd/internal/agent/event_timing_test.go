package agent

import "testing"

func TestAnEventReachesAServiceThatWasJustAdded(t *testing.T) {
	const web = `service { name = "web" }`

	for name, add := range map[string]func(*testCluster, *testAgent) *testAgent{
		"by a reload": func(_ *testCluster, a *testAgent) *testAgent {
			a.write("web.hcl", web)
			a.mustPut("/v1/agent/reload", "")
			return a
		},
		"by a restart": func(c *testCluster, a *testAgent) *testAgent {
			if err := a.Close(); err != nil {
				a.t.Fatal(err)
			}

			a.files = map[string]string{"web.hcl": web}
			a = c.restart(a)
			a.shows("/v1/health/ready", 200, "")
			return a
		},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) {
				c := startCluster(t, 1, 0)
				a := c.start(setup{name: "c1", client: true, dataDir: t.TempDir()})
				c.awaitStable()

				a = add(c, a)
				c.by["s1"].mustPut("/v1/event/fire/deploy?service=web", "")
				a.shows("/v1/event/list", 200, "deploy")
			})
		})
	}
}
