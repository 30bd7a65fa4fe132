package console

import (
	"github.com/urfave/cli/v2"

	"muster/catalog/client"
)

// ControlEnv is the environment variable with the path of the control socket. The agent serves reload and readiness
// there, wherever its HTTP API listens.
const ControlEnv = "MUSTER_CONTROL_SOCKET"

// ControlAction is like AgentAction, but uses the control socket if one is set and no HTTP address is.
func (con *Console) ControlAction(action func(*cli.Context, *client.Client) error) cli.ActionFunc {
	return con.AgentAction(func(c *cli.Context, agent *client.Client) error {
		addr, _ := con.Setting(c, "http-addr", "HTTP_ADDR")
		path := con.Env(ControlEnv)
		if addr != "" || path == "" {
			return action(c, agent)
		}
		local, err := client.New(client.Config{Addr: "unix://" + path})
		if err != nil {
			return err
		}
		defer local.Close()
		return action(c, local)
	})
}
