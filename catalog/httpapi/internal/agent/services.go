package agent

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/filter"
	"muster/catalog/httpapi/internal/endpoint"
)

func (h *handlers) shapeAgentService(i *catalog.Instance) *api.AgentService {
	out := &api.AgentService{
		ID: i.ID, Service: i.Name, Tags: convert.NonNil(i.Tags), Meta: convert.NonNilMap(i.Meta), Port: i.Port, Ports: i.Ports, Address: i.Address,
		TaggedAddresses: convert.Addresses(i.TaggedAddresses), Weights: api.Weights(i.Weights),
		EnableTagOverride: i.EnableTagOverride, DNS: convert.ServiceDNS(i.DNS), Locality: i.Locality, Guard: convert.Guard(i.Guard), Datacenter: h.Datacenter,
	}
	if h.SourceOf != nil {
		out.Source = h.SourceOf(i)
	}
	if m := i.Mesh; m != nil {
		out.Kind, out.SocketPath = m.Kind, m.SocketPath
		if m.Proxy != nil {
			out.Proxy = new(api.NewProxy(m.Proxy))
		}
		if m.Connect != nil {
			out.Connect = new(api.NewConnect(m.Connect))
		}
	}
	return out
}

func sampleAgentService() *api.AgentService { return &api.AgentService{Tags: []string{""}} }

// agentServices maps the id of each registered instance to it. It waits with ?hash.
func (h *handlers) agentServices(r *endpoint.Request) (endpoint.Response, error) {
	keep, err := filter.New(r.Query.Get("filter"), sampleAgentService)
	if err != nil {
		return endpoint.Response{}, err
	}
	return h.byHash(r, func() (local, error) {
		services, err := keep.Only(convert.Each(readableInstances(r, h.Registrations.Instances()), h.shapeAgentService))
		if err != nil {
			return local{}, err
		}
		out := make(map[string]*api.AgentService, len(services))
		for _, service := range services {
			out[service.ID] = service
		}
		return hashed(out)
	})
}

// agentService shows one instance. It waits with ?hash, and also ends when the instance is gone.
func (h *handlers) agentService(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return h.byHash(r, func() (local, error) {
		i := h.registered(id)
		if i == nil {
			return local{}, endpoint.Errorf(http.StatusNotFound, "unknown service ID: %.100s", id)
		}
		if err := r.Enforce(readsInstance(r, i)); err != nil {
			return local{}, err
		}
		service := h.shapeAgentService(i)
		hash, err := contentHash(service)
		service.ContentHash = hash
		return local{service, hash}, err
	})
}

// registered returns the instance with an id, or nil.
func (h *handlers) registered(id string) *catalog.Instance {
	for _, i := range h.Registrations.Instances() {
		if i.ID == id {
			return i
		}
	}
	return nil
}

// agentChecks maps the id of each registered check to it and its last verdict. It waits with ?hash.
func (h *handlers) agentChecks(r *endpoint.Request) (endpoint.Response, error) {
	keep, err := filter.New(r.Query.Get("filter"), convert.SampleCheck)
	if err != nil {
		return endpoint.Response{}, err
	}
	return h.byHash(r, func() (local, error) {
		checks, err := keep.Only(convert.Each(readableChecks(r, h.Registrations.Checks()), convert.Check))
		if err != nil {
			return local{}, err
		}
		out := make(map[string]*api.HealthCheck, len(checks))
		for _, check := range checks {
			out[check.CheckID] = check
		}
		return hashed(out)
	})
}

// local is what a look at the agent's own registrations found.
type local struct {
	value any
	hash  string // of all of the value
}

// byHash serves a read of what is registered with this agent, which no index counts.
// With ?hash it waits until the answer is no longer the one with that hash, or ?wait is
// over. look is called again after every change. It starts no goroutine.
func (h *handlers) byHash(r *endpoint.Request, look func() (local, error)) (endpoint.Response, error) {
	opts, err := r.ReadOptions()
	if err != nil {
		return endpoint.Response{}, err
	}
	hash := r.Query.Get("hash")
	over := hash == ""
	waiter := r.NewWaiter(opts)
	defer waiter.Stop()
	a := endpoint.Response{}
	for {
		changed := h.Registrations.Changed()
		r.Filtered = false
		found, err := look()
		if err != nil {
			return a, err
		}
		if over || found.hash != hash {
			a.JSON = found.value
			a.Header = http.Header{"X-Consul-Contenthash": {found.hash}}
			return a, nil
		}
		a.Blocked = true
		if over, err = waiter.Wait(changed, nil); err != nil {
			return a, err
		}
	}
}

// hashed is a value with its hash.
func hashed(value any) (local, error) {
	hash, err := contentHash(value)
	return local{value, hash}, err
}

// contentHash sums up all fields; encoding/json writes maps in the order of their keys.
func contentHash(value any) (string, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8]), nil
}

// checksFor picks the checks that an instance's health depends on: of the node, then its own.
func checksFor(i *catalog.Instance, checks []*catalog.Check) []*catalog.Check {
	var out []*catalog.Check
	for _, owner := range []string{"", i.ID} {
		for _, c := range checks {
			if c.ServiceID == owner {
				out = append(out, c)
			}
		}
	}
	return out
}

// shapeHealth counts all checks, and shows those that the caller may read.
func (h *handlers) shapeHealth(r *endpoint.Request, i *catalog.Instance, checks []*catalog.Check) api.AgentHealth {
	return api.AgentHealth{
		AggregatedStatus: string(catalog.Worst(checks)),
		Service:          h.shapeAgentService(i),
		Checks:           convert.Each(readableChecks(r, checks), convert.Check),
	}
}

// agentHealthByID tells the health of one instance, also by the status code, so
// that load balancers need not read the body.
func (h *handlers) agentHealthByID(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	i := h.registered(id)
	if i == nil {
		unknown := api.AgentHealth{AggregatedStatus: string(catalog.Critical), Checks: []*api.HealthCheck{}}
		return sayHealth(r, http.StatusNotFound, unknown, fmt.Sprintf("ServiceId %s not found", endpoint.OneLine(id)))
	}
	if err := r.Enforce(readsInstance(r, i)); err != nil {
		return endpoint.Response{}, err
	}
	checks := checksFor(i, h.Registrations.Checks())
	status := catalog.Worst(checks)
	return sayHealth(r, codeOfHealth(status), h.shapeHealth(r, i, checks), string(status))
}

// agentHealthByName tells the health of all instances of a service on this agent;
// the status code is that of the worst.
func (h *handlers) agentHealthByName(r *endpoint.Request) (endpoint.Response, error) {
	name, err := r.PathName("name")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := r.Authorize(acl.Service, acl.Read, name); err != nil {
		return endpoint.Response{}, err
	}
	registered := h.Registrations.Checks()
	found := []api.AgentHealth{}
	var all []*catalog.Check
	for _, i := range h.Registrations.Instances() {
		if !catalog.EqualFold(i.Name, name) {
			continue
		}
		checks := checksFor(i, registered)
		found = append(found, h.shapeHealth(r, i, checks))
		all = append(all, checks...)
	}
	if len(found) == 0 {
		return sayHealth(r, http.StatusNotFound, found, fmt.Sprintf("ServiceName %s Not Found", endpoint.OneLine(name)))
	}
	worst := catalog.Worst(all)
	return sayHealth(r, codeOfHealth(worst), found, string(worst))
}

// sayHealth answers with a status code and a body in JSON, or with ?format=text in a word.
func sayHealth(r *endpoint.Request, code int, value any, text string) (endpoint.Response, error) {
	if r.Query.Get("format") == "text" {
		return endpoint.Response{Status: code, Raw: []byte(text), ContentType: endpoint.PlainText}, nil
	}
	return endpoint.Response{Status: code, JSON: value}, nil
}

// codeOfHealth is the status code by which Consul tells health.
func codeOfHealth(status catalog.Status) int {
	switch status {
	case catalog.Passing:
		return http.StatusOK
	case catalog.Warning:
		return http.StatusTooManyRequests
	default:
		return http.StatusServiceUnavailable
	}
}

func shapeStanding(c *catalog.Check, s *catalog.CheckState, next, now time.Time) api.CheckStanding {
	out := api.CheckStanding{
		CheckID: c.ID, Name: c.Name, Type: c.Type, ServiceID: c.ServiceID, ServiceName: c.ServiceName,
		Status: string(s.Status), Since: s.Since, OrBefore: s.OrBefore, Age: forPeople(now.Sub(s.Since)),
		Output: s.Output, Notes: c.Notes, Interval: c.Interval, Listener: string(s.Listener),
	}
	if !next.IsZero() {
		out.Next, out.NextIn = &next, forPeople(next.Sub(now))
	}
	for _, t := range s.Transitions {
		if now.Sub(t.At) < time.Hour {
			out.LastHour++
		}
	}
	return out
}

// forPeople rounds a duration to what is worth reading; one below zero is 0.
func forPeople(d time.Duration) string {
	unit := time.Second
	if d < 10*time.Second {
		unit = 10 * time.Millisecond
	}
	return max(d, 0).Round(unit).String()
}

func sampleStanding() api.CheckStanding { return api.CheckStanding{Next: &time.Time{}} }

// agentStandings lists the checks of this agent in the order of their ids.
func (h *handlers) agentStandings(r *endpoint.Request) (endpoint.Response, error) {
	keep, err := filter.New(r.Query.Get("filter"), sampleStanding)
	if err != nil {
		return endpoint.Response{}, err
	}
	all := []api.CheckStanding{}
	now := time.Now()
	for _, c := range readableChecks(r, h.Registrations.Checks()) {
		if standing, ok := h.Registrations.Standing(c.ID); ok { // else it went meanwhile
			all = append(all, shapeStanding(c, &standing, h.Registrations.Next(c.ID), now))
		}
	}
	checks, err := keep.Only(all)
	return endpoint.JSON(checks), err
}

// agentCheckHistory lists the last changes of a check's status, oldest first: of a check of this agent or, with
// ?node, of one on another node, as this agent saw them that observes it.
func (h *handlers) agentCheckHistory(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	standing, ok := h.Registrations.Standing(id)
	node := r.Query.Get("node")
	elsewhere := node != "" && !catalog.EqualFold(node, h.Node)
	check := h.registeredCheck(id)
	if elsewhere {
		check = r.UnfilteredSnapshot().Check(node, id)
	}
	if check != nil {
		if err := r.Enforce(readsCheck(r, check)); err != nil {
			return endpoint.Response{}, err
		}
	}
	switch {
	case elsewhere:
		if standing, ok = h.Registrations.Observed(node, id); !ok {
			return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "this agent does not observe a check with id %.100q on node %.100q; /v1/catalog/observers/NODE tells who does", id, node)
		}
	case !ok:
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "this agent has no check with id %.100q", id)
	}
	return endpoint.JSON(convert.Transitions(standing.Transitions)), nil
}
