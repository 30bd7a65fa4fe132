package simulation

import (
	"strings"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/cmd/muster/services"
)

// drainBesideAnother runs the real command `drain -min-others 1`, and reports whether it has drained the instance.
func (c *cluster) drainBesideAnother(h *host, r registration) bool {
	process := h.machine.Start()
	defer process.Kill()
	program := console.Program{Commands: func(con *console.Console) []*cli.Command {
		con.Network = process
		return services.Commands(con)
	}}

	judged := c.mustSucceed(h) && c.world.Settled(h.Label) && r.Service != hiddenService
	mayDrain, mayRefuse := c.world.MinOthers(h.Label, r.Service, r.ID)

	var out strings.Builder
	args := []string{"muster", "drain", "-service", r.ID, "-min-others", "1", "-wait", "0s", "-token", managementToken}
	program.Run(c.running, args, strings.NewReader(""), &out, &out, func(string) string { return "" })
	drained := strings.Contains(out.String(), "is out of DNS answers")
	c.log.note("drain on %s: %s", h.Label, &out)

	switch {
	case judged && drained && !mayDrain:
		broken("-min-others keeps the last instance", "%s on %s: %s", r.ID, h.Label, &out)
	case judged && !drained && !mayRefuse:
		broken("-min-others lets a deployment go on", "%s on %s: %s", r.ID, h.Label, &out)
	}
	return drained
}
