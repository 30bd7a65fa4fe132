package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/tools/doctor"
	"muster/cmd/muster/console"
)

func (s *commandSet) membersCommand() *cli.Command {
	return &cli.Command{
		Name:  "members",
		Usage: "list the members of the cluster",
		Flags: console.AgentFlags(
			console.SwitchFlag("wan", "list the servers of all datacenters"),
			&cli.StringFlag{Name: "status", Value: ".*", Usage: "list only members whose status matches `REGEXP`: alive, leaving, left, failed"},
			console.SwitchFlag("detailed", "print every tag"),
			console.FilterFlag(),
			console.FormatFlag(),
		),
		Action: s.members,
	}
}

func (s *commandSet) members(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	status, err := statusPattern(c.String("status"))
	if err != nil {
		return console.Usagef(c, "-status: %v", err)
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	members, err := agent.Members(c.Context, c.Bool("wan"), c.String("filter"))
	if err != nil {
		return err
	}
	var others map[string]api.OtherDatacenter
	if c.Bool("wan") {
		self, err := agent.Self(c.Context)
		if err != nil {
			return err
		}
		others = self.Datacenters
	}
	members = slices.DeleteFunc(members, func(m api.AgentMember) bool { return !status.MatchString(statusName(m.Status)) })
	if len(members) == 0 {
		return errors.New(s.NoResults(fmt.Sprintf("no member matches -status %q and the filter", c.String("status"))))
	}
	slices.SortFunc(members, func(a, b api.AgentMember) int { return cmp.Compare(a.Name, b.Name) })
	return s.ShowWithAdvice(c, members, func(w, advice io.Writer) {
		if c.Bool("detailed") {
			console.Table(w, memberTagRows(members))
		} else {
			console.Table(w, memberRows(members))
		}

		if names := client.NoServer(members); len(names) > 0 {
			fmt.Fprintf(advice, "\nAlive, but without a connection to any server: %s. `muster doctor` says what to do.\n", strings.Join(names, ", "))
		}
		if lost := doctor.LostDatacenters(others); len(lost) > 0 {
			fmt.Fprintf(advice, "\nOut of reach: %s. `muster doctor` says what to do.\n", strings.Join(lost, "; "))
		}
		if groups := client.Histories(members); len(groups) > 1 && !c.Bool("wan") {
			fmt.Fprintf(advice, "\nServers hold different data: %v. `muster doctor` says what to do.\n", groups)
		}
	})
}

// statusPattern compiles -status. It matches whole names, so "l.*" does not select "alive". A pattern that fits no whole
// name, such as "fail", matches anywhere, as in Consul.
func statusPattern(text string) (*regexp.Regexp, error) {
	whole, err := regexp.Compile("^(?:" + text + ")$")
	if err != nil || slices.ContainsFunc([]string{"alive", "leaving", "left", "failed"}, whole.MatchString) {
		return whole, err
	}
	return regexp.Compile(text)
}

func memberRows(members []api.AgentMember) [][]string {
	rows := [][]string{{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC"}}
	for _, m := range members {
		rows = append(rows, []string{m.Name, memberAddress(m), statusName(m.Status), memberType(m.Tags["role"]), m.Version(), m.Tags["vsn"], m.Tags["dc"]})
	}
	return rows
}

func memberTagRows(members []api.AgentMember) [][]string {
	rows := [][]string{{"Node", "Address", "Status", "Tags"}}
	for _, m := range members {
		var tags []string
		for _, name := range slices.Sorted(maps.Keys(m.Tags)) {
			tags = append(tags, name+"="+m.Tags[name])
		}
		rows = append(rows, []string{m.Name, memberAddress(m), statusName(m.Status), strings.Join(tags, ",")})
	}
	return rows
}

func memberAddress(m api.AgentMember) string {
	return net.JoinHostPort(m.Addr, strconv.Itoa(int(m.Port)))
}

// memberType translates Consul's role tag, in which servers are "consul".
func memberType(role string) string {
	switch role {
	case "consul":
		return "server"
	case "node":
		return "client"
	}
	return "unknown"
}

func statusName(status int) string { return api.MemberStatus(status).String() }

func (s *commandSet) joinCommand() *cli.Command {
	return &cli.Command{
		Name:        "join",
		Usage:       "make the agent join a cluster that was set up without init",
		ArgsUsage:   "ADDRESS...",
		Description: "ADDRESS is the gossip address of any member, host or host:port. One that answers is enough.",
		Flags:       console.AgentFlags(console.SwitchFlag("wan", "connect to another datacenter; for servers")),
		Action:      s.join,
	}
}

func (s *commandSet) join(c *cli.Context) error {
	if c.NArg() == 0 {
		return console.Usagef(c, "ADDRESS is missing")
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}

	refusal := "no node joined"
	if c.Bool("wan") {
		refusal = "the datacenters do not work together yet"
	}

	joined := 0
	failure := "no node joined: check that a member runs there, on its gossip port, with the same key"
	for _, address := range c.Args().Slice() {
		err := agent.Join(c.Context, address, c.Bool("wan"))
		if _, unreachable := errors.AsType[*client.UnreachableError](err); unreachable {
			return err
		}
		if err != nil {
			fmt.Fprintf(s.Stderr, "Error joining address '%s': %v\n", address, err)
			if e, answered := errors.AsType[*client.Error](err); answered && e.Status == http.StatusConflict {
				failure = refusal
			}
			continue
		}
		joined++
	}
	if joined == 0 {
		return errors.New(failure)
	}
	fmt.Fprintf(s.Stdout, "Successfully joined cluster by contacting %d nodes.\n", joined)
	return nil
}

func (s *commandSet) leaveCommand() *cli.Command {
	return &cli.Command{
		Name:        "leave",
		Usage:       "make the agent leave the cluster and stop",
		Description: "Asks for confirmation on a terminal.",
		Flags:       console.AgentFlags(console.YesFlag()),
		Action: s.AgentAction(func(c *cli.Context, agent *client.Client) error {
			if err := s.confirmLeave(c, agent); err != nil {
				return err
			}

			advice := sizeAfterLeave(c.Context, agent)
			if err := agent.Leave(c.Context); err != nil {
				return err
			}

			fmt.Fprintln(s.Stdout, "Graceful leave complete")
			for _, f := range advice {
				fmt.Fprintf(s.Stderr, "Warning: %s\nWhat to do: %s\n", f.Text, f.Remedy)
			}
			return nil
		}),
	}
}

func (s *commandSet) forceLeaveCommand() *cli.Command {
	return &cli.Command{
		Name:        "force-leave",
		Usage:       "mark a failed member as left",
		ArgsUsage:   "NODE",
		Description: "A running agent rejoins by itself: stop it first.",
		Flags: console.AgentFlags(
			console.SwitchFlag("prune", "remove the member from the list at once"),
			console.SwitchFlag("wan", "remove a server from the WAN pool; write NODE as NODE.DATACENTER"),
		),
		Action: s.forceLeave,
	}
}

func (s *commandSet) forceLeave(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 1, "NODE"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	node := c.Args().First()
	err = agent.ForceLeave(c.Context, node, c.Bool("prune"), c.Bool("wan"))
	if client.IsNotFound(err) {
		return fmt.Errorf("there is no member %q (`%s members` lists them)", node, s.Name)
	}
	return err
}

func (s *commandSet) rttCommand() *cli.Command {
	return &cli.Command{
		Name:      "rtt",
		Usage:     "estimate the round trip between two nodes",
		UsageText: s.Name + " rtt [options] NODE1 [NODE2]",
		Description: "NODE2 is the agent's own node unless given. The estimate comes from earlier pings; nothing is sent now.\n" +
			"With -wan both are servers, written as NODE.DATACENTER.",
		Flags:  console.AgentFlags(console.SwitchFlag("wan", "estimate between servers, of any datacenters")),
		Action: s.rtt,
	}
}

func (s *commandSet) rtt(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 2, "NODE1", "NODE2"); err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	nodes, wan := c.Args().Slice(), c.Bool("wan")
	if len(nodes) == 1 {
		self, err := agent.Self(c.Context)
		if err != nil {
			return err
		}
		own := self.Config.NodeName
		if wan {
			own += "." + self.Config.Datacenter
		}
		nodes = append(nodes, own)
	}
	find, source := lanCoordinates, "LAN"
	if wan {
		for _, n := range nodes {
			if node, dc, _ := strings.Cut(n, "."); node == "" || dc == "" {
				return console.Usagef(c, "%q: with -wan a server is written NODE.DATACENTER", n)
			}
		}
		find, source = wanCoordinates, "WAN"
	}
	coordinates, err := find(c.Context, agent)
	if err != nil {
		return err
	}
	var ends [2]api.CoordinateEntry
	for i, name := range nodes {
		at := slices.IndexFunc(coordinates, func(e api.CoordinateEntry) bool { return strings.EqualFold(e.Node, name) })
		if at < 0 {
			if !wan && agent.ResultsHidden() {
				s.WarnOfACLs(fmt.Sprintf("ACLs may hide the coordinate. The request needs a token with this rule: node %q { policy = \"read\" }", name))
			}
			return fmt.Errorf("there is no coordinate of %q", name)
		}
		ends[i] = coordinates[at]
	}
	rtt, err := ends[0].RTT(ends[1])
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Estimated %s <-> %s rtt: %.3f ms (using %s coordinates)\n", nodes[0], nodes[1], rtt.Seconds()*1000, source)
	return nil
}

// lanCoordinates returns the coordinates of the nodes in the agent's datacenter.
func lanCoordinates(ctx context.Context, agent *client.Client) ([]api.CoordinateEntry, error) {
	return agent.Coordinates(ctx, client.Query{})
}

// wanCoordinates returns the coordinates of the servers of all datacenters, named NODE.DATACENTER.
func wanCoordinates(ctx context.Context, agent *client.Client) ([]api.CoordinateEntry, error) {
	datacenters, err := agent.CoordinateDatacenters(ctx)
	var out []api.CoordinateEntry
	for _, dc := range datacenters {
		for _, e := range dc.Coordinates {
			e.Node += "." + dc.Datacenter
			out = append(out, e)
		}
	}
	return out, err
}
