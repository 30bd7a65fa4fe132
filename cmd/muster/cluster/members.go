package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/doctor"
	"muster/cmd/muster/console"
)

func (s *shell) membersCommand() *cli.Command {
	return &cli.Command{
		Name:  "members",
		Usage: "list the members of the cluster",
		Flags: console.AgentFlags(
			console.SwitchFlag("wan", "list the servers of all datacenters"),
			&cli.StringFlag{Name: "status", Value: ".*", Usage: "list only members whose status matches `REGEXP`: alive, leaving, left, failed"},
			console.SwitchFlag("detailed", "print every tag"),
			segmentFlag(), console.FilterFlag(),
			console.FormatFlag(),
		),
		Action: s.members,
	}
}

func (s *shell) members(c *cli.Context) error {
	if err := console.Arguments(c, 0, 0); err != nil {
		return err
	}
	status, err := regexp.Compile("^(?:" + c.String("status") + ")$")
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
	return s.Show(c, members, func(w io.Writer) {
		if c.Bool("detailed") {
			console.Table(w, memberTags(members))
		} else {
			console.Table(w, memberColumns(members))
		}
		if names := client.NoServer(members); len(names) > 0 {
			fmt.Fprintf(w, "\nAlive, but without a connection to any server: %s. `muster doctor` says what to do.\n", strings.Join(names, ", "))
		}
		if lost := doctor.LostDatacenters(others); len(lost) > 0 {
			fmt.Fprintf(w, "\nOut of reach: %s. `muster doctor` says what to do.\n", strings.Join(lost, "; "))
		}
		if groups := client.Histories(members); len(groups) > 1 && !c.Bool("wan") {
			fmt.Fprintf(w, "\nServers hold different data: %v. `muster doctor` says what to do.\n", groups)
		}
	})
}

// segmentFlag is of Consul's enterprise edition; here is one segment, so only what names all is taken.
func segmentFlag() cli.Flag {
	return &cli.StringFlag{
		Name: "segment", Value: "_all", Usage: "accepted for compatibility with Consul: `_all`", Hidden: true,
		Action: func(c *cli.Context, segment string) error {
			if segment != "" && segment != "_all" {
				return console.Usagef(c, "-segment %q: there are no segments", segment)
			}
			return nil
		},
	}
}

func memberColumns(members []api.AgentMember) [][]string {
	rows := [][]string{{"Node", "Address", "Status", "Type", "Build", "Protocol", "DC"}}
	for _, m := range members {
		rows = append(rows, []string{m.Name, memberAddress(m), statusName(m.Status), memberType(m.Tags["role"]), m.Version(), m.Tags["vsn"], m.Tags["dc"]})
	}
	return rows
}

func memberTags(members []api.AgentMember) [][]string {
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

// memberType names a role as Consul's clients know it: servers carry the role "consul".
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
