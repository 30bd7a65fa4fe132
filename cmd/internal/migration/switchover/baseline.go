package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/migration/adoption"
	"muster/cmd/internal/terminal"
)

// baseline is what Consul did for this host just before the move.
type baseline struct {
	registrations
	Node      string
	DNSServer string   // as host:port; empty if Consul serves no DNS
	DNSDomain string   // with a final dot
	InDNS     []string // the names of the host and of its services for which Consul had an address
}

// registrations are the services and checks of one node, by ID.
type registrations struct {
	Services map[string]service
	Checks   map[string]check
}

type service struct {
	Name    string
	Address string   `json:",omitempty"`
	Port    int      `json:",omitempty"`
	Tags    []string `json:",omitempty"` // sorted; none if others may change them
}

func newService(name, address string, port int, tags []string, tagOverride bool) service {
	if tagOverride {
		tags = nil
	}
	return service{Name: name, Address: address, Port: port, Tags: slices.Compact(slices.Sorted(slices.Values(tags)))}
}

// String describes the service in a message.
func (s service) String() string {
	return fmt.Sprintf("name %q, address %q, port %d and tags %q", s.Name, s.Address, s.Port, s.Tags)
}

type check struct {
	ServiceID string `json:",omitempty"`
	Status    catalog.Status
	output    string // may hold secrets, so it is not recorded
	unprobed  bool   // the status does not come from a probe of this agent
}

func checkOf(c api.HealthCheck) check {
	return check{ServiceID: c.ServiceID, Status: catalog.Status(c.Status), output: c.Output}
}

// readAgent returns what an agent of either program has registered.
func readAgent(ctx context.Context, agent *client.Client) (registrations, error) {
	services, err := agent.AgentServices(ctx, client.Query{})
	if err != nil {
		return registrations{}, err
	}
	checks, err := agent.AgentChecks(ctx, client.Query{})
	if err != nil {
		return registrations{}, err
	}
	return registrationsOf(services, checks), nil
}

func registrationsOf(services map[string]api.AgentService, checks map[string]api.HealthCheck) registrations {
	r := registrations{Services: map[string]service{}, Checks: map[string]check{}}
	for id, s := range services {
		r.Services[id] = newService(s.Service, s.Address, s.Port, s.Tags, s.EnableTagOverride)
	}
	for id, c := range checks {
		r.Checks[id] = checkOf(c)
	}
	return r
}

// readCatalog returns what the servers of an agent's cluster know of a node.
func readCatalog(ctx context.Context, agent *client.Client, node string) (registrations, error) {
	found, err := agent.NodeServices(ctx, node, client.Query{})
	if err != nil {
		return registrations{}, err
	}
	checks, err := agent.NodeChecks(ctx, node, client.Query{})
	if err != nil {
		return registrations{}, err
	}

	r := registrations{Services: map[string]service{}, Checks: map[string]check{}}
	if found != nil {
		for id, s := range found.Services {
			r.Services[id] = newService(s.Service, s.Address, s.Port, s.Tags, s.EnableTagOverride)
		}
	}
	for _, c := range checks {
		r.Checks[c.CheckID] = checkOf(c)
	}
	return r, nil
}

func (s *Switch) readBaseline(ctx context.Context, h *host) (baseline, error) {
	registered, err := readAgent(ctx, h.consul.api)
	if err != nil {
		return baseline{}, fmt.Errorf("read Consul's agent: %w", err)
	}
	b := baseline{registrations: registered, Node: h.node, DNSDomain: h.settings.DNSDomain}

	at := slices.IndexFunc(h.settings.DNSAddrs, func(addr string) bool { return strings.HasPrefix(addr, "udp://") })
	if at < 0 {
		return b, nil
	}
	b.DNSServer = adoption.Reachable(strings.TrimPrefix(h.settings.DNSAddrs[at], "udp://"))

	for _, name := range b.namesOf(registered) {
		found, err := s.System.Resolves(ctx, b.DNSServer, name)
		if err != nil {
			return baseline{}, fmt.Errorf("ask Consul's DNS at %s for %s: %w", b.DNSServer, name, err)
		}
		if found {
			b.InDNS = append(b.InDNS, name)
		}
	}
	return b, nil
}

// healthy returns the sorted IDs of the services that no critical check affects.
func (r registrations) healthy() []string {
	failing := map[string]bool{} // by service ID, where "" stands for the node
	for _, c := range r.Checks {
		if c.Status == catalog.Critical {
			failing[c.ServiceID] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.Services)), func(id string) bool { return failing[""] || failing[id] })
}

// namesOf returns the DNS names that the node should be in: its own, and those of its healthy services.
func (b *baseline) namesOf(r registrations) []string {
	names := map[string]bool{b.Node + ".node." + b.DNSDomain: true}
	for _, id := range r.healthy() {
		names[r.Services[id].Name+".service."+b.DNSDomain] = true
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool { return !isHostName(name) })
}

// isHostName reports whether programs can look up a name. A service may also be called "my app", and is then used only
// over HTTP.
func isHostName(name string) bool {
	const (
		maxName  = 253
		maxLabel = 63
		letters  = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	)

	name = strings.TrimSuffix(name, ".")
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > maxLabel || strings.Trim(label, letters) != "" {
			return false
		}
	}
	return len(name) <= maxName
}

// changedServices compares the services that both sides have. place names the second side in a sentence.
func changedServices(consul, muster registrations, place string) []adoption.Finding {
	var found []adoption.Finding
	for _, id := range slices.Sorted(maps.Keys(consul.Services)) {
		was := consul.Services[id]
		now, exists := muster.Services[id]
		if exists && now.String() != was.String() {
			found = append(found, adoption.Found(adoption.AboutService(id), "service %q has %s in Consul, but %s in %s", id, was, now, place))
		}
	}
	return found
}

// isWorse reports whether muster's status of a check is a loss.
//
// A warning is one even if Consul said critical. A script that may no longer use sudo exits with 1, and would bring a
// failed instance into DNS.
func isWorse(consul, muster catalog.Status) bool {
	return muster != consul && muster != catalog.Passing
}

// losses returns all that is missing or worse on muster's side. place names that side in a sentence.
func losses(consul, muster registrations, place string) []adoption.Finding {
	found := changedServices(consul, muster, place)
	for _, id := range slices.Sorted(maps.Keys(consul.Services)) {
		if _, exists := muster.Services[id]; !exists {
			found = append(found, adoption.Found(adoption.AboutService(id), "service %q is missing in %s", id, place))
		}
	}

	for _, id := range slices.Sorted(maps.Keys(consul.Checks)) {
		was := consul.Checks[id]
		now, exists := muster.Checks[id]
		_, hasService := muster.Services[was.ServiceID]

		subject := adoption.AboutCheck(id)
		switch {
		case was.ServiceID != "" && !hasService: // the finding about the service covers it
		case !exists:
			found = append(found, adoption.Found(subject, "check %q is missing in %s", id, place))
		case now.unprobed && was.Status != catalog.Critical:
			found = append(found, adoption.Found(subject, "check %q has given no result in %s", id, place))
		case isWorse(was.Status, now.Status):
			found = append(found, adoption.Found(subject, "check %q is %s in Consul, but %s in %s%s", id, was.Status, now.Status, place, excerpt(now.output)))
		}
	}
	return found
}

// excerpt returns the beginning of a check's output, for the end of a sentence.
func excerpt(output string) string {
	output = strings.Join(strings.Fields(terminal.Printable(output)), " ")
	if output == "" {
		return ""
	}
	return " (" + terminal.Clip(output, 200) + ")"
}
