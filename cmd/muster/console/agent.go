package console

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
)

// AgentFlags returns a command's own flags, followed by those for connecting to an agent.
func AgentFlags(own ...cli.Flag) []cli.Flag {
	return append(append(own, TLSFlags("-http-addr")...),
		&cli.StringFlag{Name: "http-addr", Usage: "`ADDRESS` of the agent: host:port, http(s)://host:port or unix:///path (or MUSTER_HTTP_ADDR, CONSUL_HTTP_ADDR)", DefaultText: "127.0.0.1:8500"},
		&cli.StringFlag{Name: "token", Usage: "`TOKEN` to send (or MUSTER_HTTP_TOKEN, CONSUL_HTTP_TOKEN)"}, tokenFileFlag(),
	)
}

// ReadFlags is like AgentFlags, and adds the flags of commands that read replicated state.
func ReadFlags(own ...cli.Flag) []cli.Flag {
	return AgentFlags(append(own, DatacenterFlag(),
		SwitchFlag("stale", "let any server answer; the data may be old"),
		FormatFlag(),
	)...)
}

// FilterFlag returns -filter, for commands whose results the agent can filter.
func FilterFlag() cli.Flag {
	return &cli.StringFlag{Name: "filter", Usage: "list only what matches `EXPRESSION`, such as 'Meta.rack == \"r1\"'"}
}

// DatacenterFlag returns -datacenter.
func DatacenterFlag() cli.Flag {
	return &cli.StringFlag{Name: "datacenter", Usage: "send the request to datacenter `DC`", DefaultText: "the agent's own"}
}

// Query returns the query options that ReadFlags set.
func Query(c *cli.Context) client.Query {
	return client.Query{Datacenter: c.String("datacenter"), Stale: c.Bool("stale")}
}

// Agent returns a client for the agent that the flags and the environment name.
func (con *Console) Agent(c *cli.Context) (*client.Client, error) {
	addr, from := con.Setting(c, "http-addr", "HTTP_ADDR")
	token, err := con.token(c)
	if err != nil {
		return nil, err
	}
	secure, err := con.boolEnv(c, "HTTP_SSL", false)
	if err != nil {
		return nil, err
	}
	tlsConfig, err := con.TLS(c)
	if err != nil {
		return nil, err
	}
	api, err := client.New(client.Config{Addr: addr, Token: token, Secure: secure, TLS: tlsConfig})
	if err != nil {
		return nil, Usagef(c, "%s: %v", from, err)
	}
	con.client = api
	return api, nil
}

// AgentAction returns the action for a command that takes no arguments and needs a client for the agent.
func (con *Console) AgentAction(action func(*cli.Context, *client.Client) error) cli.ActionFunc {
	return func(c *cli.Context) error {
		if err := CheckArgs(c, 0, 0); err != nil {
			return err
		}
		agent, err := con.Agent(c)
		if err != nil {
			return err
		}
		return action(c, agent)
	}
}

// NoResults returns the message for an empty list. That is text, unless ACLs may have hidden results.
func (con *Console) NoResults(text string) string {
	if con.client == nil || !con.client.ResultsHidden() {
		return text
	}
	return "ACLs hide results that this request may not read, and nothing else matches. Use a token that may read them: -token-file or CONSUL_HTTP_TOKEN."
}

// unreachableMessage explains what to do about an agent that cannot be reached.
func unreachableMessage(e *client.UnreachableError) string {
	cause := ""
	if !errors.Is(e, syscall.ECONNREFUSED) {
		cause = fmt.Sprintf(" (%v)", e.Err)
	}
	return fmt.Sprintf("cannot reach an agent at %s%s: is it running? (set -http-addr or MUSTER_HTTP_ADDR)", e.Addr, cause)
}
