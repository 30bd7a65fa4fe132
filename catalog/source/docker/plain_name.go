package docker

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
)

// The services of a container with several ports are called web-80 and web-9100. If that were all, publishing a port for
// metrics would take the name web away, and a rollout would empty it. So the port that callers must mean is registered a
// second time, under the name without a number.

// plainIDSuffix ends the ID of that second instance.
const plainIDSuffix = ":name"

// usualPorts are those that callers mean if a container has several, in this order. The lowest port would be no good
// guess, because that may be SSH.
var usualPorts = []int{80, 443, 8080}

const sshPort = 22

// plainServices returns the instances that a container needs so that its SERVICE_NAME resolves. have holds its other
// services.
func (r *Rules) plainServices(c *candidate, have []Service, taken map[string]string) (out []Service, problem *Problem) {
	name := c.public.forPort(0).values["name"]
	hasName := func(p port) bool { return catalog.EqualFold(c.nameAt(p), name) }
	if name == "" || !c.several || slices.ContainsFunc(c.ports, hasName) {
		return nil, nil
	}

	choice := r.portsWithoutOwnName(c)
	if len(choice) == 0 {
		return nil, nil
	}
	number, known := c.mainPort(choice)
	if !known {
		err := fmt.Errorf("container %s has no service %q, because it has several ports. Add the label SERVICE_PORT_NAME=%[2]s, "+
			"with one of %s in place of PORT", c.name(), name, listNumbers(c.ports))
		return nil, &Problem{Services: []string{name}, Err: err}
	}

	for _, p := range choice {
		if p.containerPort != number {
			continue
		}

		numbered := slices.IndexFunc(have, func(s Service) bool { return s.Container.Port == p.spec })
		s, err := r.service(c, p, instanceName{name: name, isPlain: true}, taken)
		if numbered < 0 && err != nil { // otherwise the first instance has had the same problems
			problem = c.problemAt(p, err)
		}
		if s == nil {
			continue
		}

		if numbered >= 0 {
			s.followHeartbeatsOf(have[numbered].ID)
		}
		out = append(out, *s)
	}
	return out, problem
}

// portsWithoutOwnName returns the ports that may get the container's name. Those on loopback count only if it has no other.
func (r *Rules) portsWithoutOwnName(c *candidate) []port {
	var public, private []port
	for _, p := range c.ports {
		switch w := c.public.forPort(p.containerPort); {
		case w.flag("ignore"), w.portSpecific["name"], p.unreachable != nil:
		case onlyHostReaches(p.address, r.Address):
			private = append(private, p)
		default:
			public = append(public, p)
		}
	}

	if len(public) == 0 {
		return private
	}
	return public
}

// mainPort returns the number of the port that callers mean. The same number for TCP and UDP counts as one port.
func (c *candidate) mainPort(choice []port) (number int, known bool) {
	for _, usual := range usualPorts {
		if slices.ContainsFunc(choice, func(p port) bool { return p.containerPort == usual }) {
			return usual, true
		}
	}

	first := choice[0].containerPort
	isOnly := !slices.ContainsFunc(choice, func(p port) bool { return p.containerPort != first })

	// If a usual port has another name, what is left is more likely for metrics or administration.
	isLeftOver := slices.ContainsFunc(usualPorts, func(usual int) bool { return c.public.forPort(usual).portSpecific["name"] })
	return first, isOnly && !isLeftOver && first != sshPort
}

func listNumbers(ports []port) string {
	var numbers []string
	for _, p := range ports {
		numbers = append(numbers, strconv.Itoa(p.containerPort))
	}
	return strings.Join(slices.Compact(numbers), ", ")
}

// followHeartbeatsOf replaces a service's TTL checks, because the program reports to those of the other instance.
func (s *Service) followHeartbeatsOf(id string) {
	for n, c := range s.Checks {
		if c.Kind() == catalog.KindTTL {
			s.Checks[n] = catalog.CheckDefinition{ID: c.ID, Name: c.Name, AliasService: id}
		}
	}
}
