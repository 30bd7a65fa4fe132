package plan

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/cmd/internal/simulation/model"
)

// Parse reads a scenario file. Lines that start with # are comments. It refuses mistakes that would make a step do nothing,
// or look like a fault of the product.
func Parse(text string) (p Plan, err error) {
	for n, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if p.Servers == 0 {
			err = p.parseSetup(line)
		} else {
			err = p.parseStep(line)
		}
		if err != nil {
			return p, fmt.Errorf("line %d: %w", n+1, err)
		}
	}
	if p.Servers == 0 {
		return p, errNoSetup
	}
	return p, nil
}

var errNoSetup = errors.New(`the first line must be the setup, such as {"Servers":1,"Clients":1}`)

func decodeLine[T Setup | Step](line string, into *T) error {
	in := json.NewDecoder(strings.NewReader(line))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil || !in.More() {
		return err
	}
	return errors.New("write one object on each line")
}

func (p *Plan) parseSetup(line string) error {
	switch err := decodeLine(line, &p.Setup); {
	case err != nil || p.Servers < 1:
		return errors.Join(errNoSetup, err)
	case p.Unnumbered >= p.Servers:
		return errors.New("one server needs bootstrap_expect, so Unnumbered must be below Servers")
	case p.Enrolled && !(p.ACL && p.GossipKey):
		return errors.New("an enrolled cluster also needs ACL and GossipKey")
	}
	return nil
}

var statuses = []string{"passing", "warning", "critical"}

// values lists what Value can be, for the steps that have a fixed choice.
var values = map[string][]string{
	"backend": statuses, "service": statuses, "node-check": append([]string{""}, statuses...),
	"disk": {"slow", "hung", "full"}, "bounce": {"stop", "kill"}, "watch": {"", "stream"}, "maintenance": {"", "drain"},
	"drop": {"", "replies"}, "lock": {"", "release", "delete"}, "lose-servers": {"drop", "kill", "power-cut"},
	"demote":         {"stop", "kill"},
	"second-address": {"docker", "floating", "vpn"},
	"hold":           {"", "rack"}, "pod": {"passing", "critical", "terminating"}, "api-server": {"down", "busy", "no-storage"}, "repair-api-server": {"", "compacted"},
}

func (p *Plan) parseStep(line string) error {
	var s Step
	if err := decodeLine(line, &s); err != nil {
		return err
	}
	p.Steps = append(p.Steps, s)
	hosts := p.hostNames()
	for _, name := range strings.FieldsFunc(s.At+","+s.To, func(r rune) bool { return r == ',' }) {
		if !slices.Contains(hosts, name) {
			return fmt.Errorf("no host is called %q; write one of %q", name, hosts)
		}
	}
	switch choices := values[s.Do]; {
	case choices != nil && !slices.Contains(choices, s.Value):
		return fmt.Errorf("the Value of %s must be one of %q", s.Do, choices)
	case s.Do == "drop" && (s.At == "" || s.To == ""):
		return errors.New("drop needs At and To")
	case s.Do == "pod" && !slices.Contains(Pods, s.Name):
		return fmt.Errorf("the Name of a pod must be one of %q", Pods)
	case s.Instance != "" && s.Instance != model.NodeCheckID && !isInstance(s.Instance):
		return fmt.Errorf("%q is no instance; join one each of %q, %q and %q with dashes", s.Instance, Services, Sources, Checks)
	}
	return nil
}

// hostNames returns what the next step can call hosts.
func (p *Plan) hostNames() []string {
	names, servers := []string{"all", "servers", "clients", "leader", "follower", "followers", "r1", "o1"}, p.Servers
	for _, s := range p.Steps {
		if s.Do == "add-server" {
			servers++
		}
	}
	for n := range servers {
		names = append(names, fmt.Sprint("s", n+1))
	}
	for n := range p.Clients {
		names = append(names, fmt.Sprint("c", n+1))
	}
	return names
}

func isInstance(name string) bool {
	parts := strings.Split(name, "-")
	return len(parts) == 3 && slices.Contains(Services, parts[0]) && slices.Contains(Sources, parts[1]) && slices.Contains(Checks, parts[2])
}
