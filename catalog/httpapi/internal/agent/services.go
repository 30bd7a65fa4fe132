package agent

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/health"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/filter"
	"muster/catalog/httpapi/internal/endpoint"
)

func (h *handlers) convertService(i *catalog.Instance) *api.AgentService {
	out := &api.AgentService{
		ID: i.ID, Service: i.Name, Tags: convert.NonNil(i.Tags), Meta: convert.NonNilMap(i.Meta), Port: i.Port, Ports: i.Ports, Address: i.Address,
		TaggedAddresses: convert.Addresses(i.TaggedAddresses), Weights: api.Weights(i.Weights),
		EnableTagOverride: i.EnableTagOverride, DNS: convert.ServiceDNS(i.DNS), Locality: i.Locality, Guard: convert.Guard(i.Guard), Datacenter: h.Datacenter,
	}
	if h.Sources != nil {
		out.Source = h.Sources.Of(i)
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

// agentServices returns the registered instances by ID. It blocks on ?hash.
func (h *handlers) agentServices(r *endpoint.Request) (endpoint.Response, error) {
	rowFilter, err := filter.New(r.Query.Get("filter"), sampleAgentService)
	if err != nil {
		return endpoint.Response{}, err
	}
	return h.readByHash(r, func() (hashedResult, error) {
		services, err := rowFilter.Only(convert.Each(readableInstances(r, h.Registrations.Instances()), h.convertService))
		if err != nil {
			return hashedResult{}, err
		}
		out := make(map[string]*api.AgentService, len(services))
		for _, service := range services {
			out[service.ID] = service
		}
		return hashed(out)
	})
}

// agentService returns one instance. It blocks on ?hash, and also returns when the instance is removed.
func (h *handlers) agentService(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	return h.readByHash(r, func() (hashedResult, error) {
		i := h.Registrations.Instance(id)
		if i == nil {
			return hashedResult{}, endpoint.Errorf(http.StatusNotFound, "unknown service ID: %.100s", id)
		}
		if err := r.Enforce(checkInstanceRead(r, i)); err != nil {
			return hashedResult{}, err
		}
		service := h.convertService(i)
		hash, err := contentHash(service)
		service.ContentHash = hash
		return hashedResult{service, hash}, err
	})
}

// agentChecks returns the registered checks by ID, with their last results. It blocks on ?hash.
func (h *handlers) agentChecks(r *endpoint.Request) (endpoint.Response, error) {
	rowFilter, err := filter.New(r.Query.Get("filter"), convert.SampleCheck)
	if err != nil {
		return endpoint.Response{}, err
	}
	return h.readByHash(r, func() (hashedResult, error) {
		checks, err := rowFilter.Only(convert.Each(readableChecks(r, h.Registrations.Checks()), r.ShowCheck))
		if err != nil {
			return hashedResult{}, err
		}
		out := make(map[string]*api.HealthCheck, len(checks))
		for _, check := range checks {
			out[check.CheckID] = check
		}
		return hashed(out)
	})
}

// hashedResult is the result of a read of the agent's own registrations.
type hashedResult struct {
	value any
	hash  string // of the whole value
}

// readByHash serves a read of the agent's own registrations, which have no raft index. With ?hash it blocks until the
// result has another hash or ?wait passes. It calls query again after every change, and starts no goroutine.
func (h *handlers) readByHash(r *endpoint.Request, query func() (hashedResult, error)) (endpoint.Response, error) {
	opts, err := r.ReadOptions()
	if err != nil {
		return endpoint.Response{}, err
	}
	hash := r.Query.Get("hash")
	done := hash == ""
	waiter := r.NewWaiter(opts)
	defer waiter.Stop()
	res := endpoint.Response{}
	for {
		changed := h.Registrations.Changed()
		r.Filtered = false
		found, err := query()
		if err != nil {
			return res, err
		}
		if done || found.hash != hash {
			res.JSON = found.value
			res.Header = http.Header{"X-Consul-Contenthash": {found.hash}}
			return res, nil
		}
		res.Blocked = true
		if done, err = waiter.Wait(changed, nil); err != nil {
			return res, err
		}
	}
}

func hashed(value any) (hashedResult, error) {
	hash, err := contentHash(value)
	return hashedResult{value, hash}, err
}

// contentHash hashes all fields. It is stable because encoding/json sorts map keys.
func contentHash(value any) (string, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:8]), nil
}

// ownHealth is the health of some instances of this agent. Each instance repeats the checks of the node, so those are
// read and converted only once.
type ownHealth struct {
	r       *endpoint.Request
	byOwner map[string][]*catalog.Check

	nodeStatus catalog.Status
	nodeChecks []*api.HealthCheck // those that the caller may read
}

func (h *handlers) ownHealth(r *endpoint.Request, instances ...*catalog.Instance) *ownHealth {
	o := &ownHealth{r: r, byOwner: map[string][]*catalog.Check{"": nil}}
	for _, i := range instances {
		o.byOwner[i.ID] = nil
	}
	for _, c := range h.Registrations.Checks() {
		if checks, wanted := o.byOwner[c.ServiceID]; wanted {
			o.byOwner[c.ServiceID] = append(checks, c)
		}
	}

	o.nodeStatus = catalog.Worst(o.byOwner[""])
	o.nodeChecks = o.shown(o.byOwner[""])
	return o
}

func (o *ownHealth) shown(checks []*catalog.Check) []*api.HealthCheck {
	return convert.Each(readableChecks(o.r, checks), o.r.ShowCheck)
}

func (o *ownHealth) checksOf(i *catalog.Instance) []*catalog.Check {
	return withHold(o.r, i, o.byOwner[i.ID])
}

// statusOf aggregates all checks of an instance and of the node, whether the caller may read them or not.
func (o *ownHealth) statusOf(i *catalog.Instance) catalog.Status {
	return worse(o.nodeStatus, catalog.Worst(o.checksOf(i)))
}

func worse(a, b catalog.Status) catalog.Status {
	if b.Rank() > a.Rank() {
		return b
	}
	return a
}

// convertHealth lists the checks that the caller may read: the node's first, then those of the instance.
func (h *handlers) convertHealth(o *ownHealth, i *catalog.Instance) api.AgentHealth {
	return api.AgentHealth{
		AggregatedStatus: string(o.statusOf(i)),
		Service:          h.convertService(i),
		Checks:           convert.NonNil(slices.Concat(o.nodeChecks, o.shown(o.checksOf(i)))),
	}
}

// agentHealthByID reports the health of one instance. The status code reflects it, so load balancers need not read the
// body.
func (h *handlers) agentHealthByID(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	i := h.Registrations.Instance(id)
	if i == nil {
		unknown := api.AgentHealth{AggregatedStatus: string(catalog.Critical), Checks: []*api.HealthCheck{}}
		return healthResponse(r, http.StatusNotFound, unknown, fmt.Sprintf("ServiceId %s not found", endpoint.OneLine(id)))
	}
	if err := r.Enforce(checkInstanceRead(r, i)); err != nil {
		return endpoint.Response{}, err
	}

	found := h.convertHealth(h.ownHealth(r, i), i)
	return healthResponse(r, healthStatusCode(catalog.Status(found.AggregatedStatus)), found, found.AggregatedStatus)
}

// agentHealthByName reports the health of a service's instances on this agent. The status code reflects the worst one.
func (h *handlers) agentHealthByName(r *endpoint.Request) (endpoint.Response, error) {
	name, err := r.PathName("name")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := r.Authorize(acl.Service, acl.Read, name); err != nil {
		return endpoint.Response{}, err
	}

	var instances []*catalog.Instance
	for _, i := range h.Registrations.Instances() {
		if catalog.EqualFold(i.Name, name) {
			instances = append(instances, i)
		}
	}

	found := []api.AgentHealth{}
	if len(instances) == 0 {
		return healthResponse(r, http.StatusNotFound, found, fmt.Sprintf("ServiceName %s Not Found", endpoint.OneLine(name)))
	}

	own := h.ownHealth(r, instances...)
	worst := catalog.Passing
	node := &catalog.Node{Name: h.Node}
	repeats := catalog.NewRepeats(catalog.MaxRepeatedBytes)
	for _, i := range instances {
		worst = worse(worst, own.statusOf(i))
		if wantsOnlyStatus(r) {
			continue
		}

		if err := repeats.Add(node, own.byOwner[""]); err != nil {
			return endpoint.Response{}, err
		}
		found = append(found, h.convertHealth(own, i))
	}
	return healthResponse(r, healthStatusCode(worst), found, string(worst))
}

func wantsOnlyStatus(r *endpoint.Request) bool { return r.Query.Get("format") == "text" }

// withHold adds the check of an instance that is held, so that load balancers that probe this agent follow holds.
func withHold(r *endpoint.Request, i *catalog.Instance, checks []*catalog.Check) []*catalog.Check {
	if c := r.UnfilteredSnapshot().HoldCheck(i.Node, i.ID); c != nil {
		return append(checks, c)
	}
	return checks
}

// healthResponse returns JSON, or with ?format=text only the status word.
func healthResponse(r *endpoint.Request, code int, value any, text string) (endpoint.Response, error) {
	if wantsOnlyStatus(r) {
		return endpoint.Response{Status: code, Raw: []byte(text), ContentType: endpoint.PlainText}, nil
	}
	return endpoint.Response{Status: code, JSON: value}, nil
}

// healthStatusCode returns Consul's HTTP status for a health status.
func healthStatusCode(status catalog.Status) int {
	switch status {
	case catalog.Passing:
		return http.StatusOK
	case catalog.Warning:
		return http.StatusTooManyRequests
	default:
		return http.StatusServiceUnavailable
	}
}

func convertCheckState(c *catalog.Check, s *catalog.CheckState, next, now time.Time) api.CheckStanding {
	out := api.CheckStanding{
		CheckID: c.ID, Name: c.Name, Type: c.Type, ServiceID: c.ServiceID, ServiceName: c.ServiceName,
		Status: string(s.Status), Since: s.Since, OrBefore: s.OrBefore, Age: roundDuration(now.Sub(s.Since)),
		Output: s.Output, Notes: c.Notes, Interval: c.Interval, Listener: string(s.Listener), Late: health.IsLate(c),
		LateCause: string(health.CauseOfLate(c)), Strain: string(s.Strain), LastProbe: &api.LastProbe{},
		Awaited: s.Awaited, Unprobed: convert.Unprobed(s.Unprobed),
	}
	if c.Origin() == catalog.FromMaintenance {
		out.DrainOver = new(c.Condition == health.DrainOver)
	}
	if p := s.LastProbe; p.Result != "" {
		out.LastProbe = &api.LastProbe{Started: p.Started, Age: max(0, now.Sub(p.Started)).String(), Result: string(p.Result)}
	}
	if !next.IsZero() {
		out.Next, out.NextIn = &next, roundDuration(next.Sub(now))
	}
	for _, t := range s.Transitions {
		if now.Sub(t.At) < time.Hour {
			out.LastHour++
		}
	}
	return out
}

// roundDuration formats a duration with a precision that is easy to read. A negative one becomes 0.
func roundDuration(d time.Duration) string {
	unit := time.Second
	if d < 10*time.Second {
		unit = 10 * time.Millisecond
	}
	return max(d, 0).Round(unit).String()
}

func sampleCheckState() api.CheckStanding {
	return api.CheckStanding{Next: &time.Time{}, LastProbe: &api.LastProbe{}, Unprobed: &api.Unprobed{}}
}

// agentCheckStates lists the states of this agent's checks, sorted by ID, and then those of its tag rules.
func (h *handlers) agentCheckStates(r *endpoint.Request) (endpoint.Response, error) {
	rowFilter, err := filter.New(r.Query.Get("filter"), sampleCheckState)
	if err != nil {
		return endpoint.Response{}, err
	}
	all := []api.CheckStanding{}
	now := time.Now()
	for _, c := range readableChecks(r, slices.Concat(h.Registrations.Checks(), h.Registrations.TagChecks())) {
		if checkState, ok := h.Registrations.CheckState(c.ID); ok { // otherwise it has just been removed
			all = append(all, convertCheckState(c, &checkState, h.Registrations.Next(c.ID), now))
		}
	}
	checks, err := rowFilter.Only(all)
	return endpoint.JSON(checks), err
}

// agentCheckHistory lists a check's last status changes, oldest first. With ?node it lists what this agent has observed
// of a check on another node.
func (h *handlers) agentCheckHistory(r *endpoint.Request) (endpoint.Response, error) {
	id, err := checkInPath(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	checkState, ok := h.Registrations.CheckState(id)
	node := r.Query.Get("node")
	remote := node != "" && !catalog.EqualFold(node, h.Node)
	check := h.Registrations.Check(id)
	if remote {
		check = r.UnfilteredSnapshot().Check(node, id)
	}
	if check != nil {
		if err := r.Enforce(checkCheckRead(r, check)); err != nil {
			return endpoint.Response{}, err
		}
	}
	switch {
	case remote:
		if checkState, ok = h.Registrations.Observed(node, id); !ok {
			return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "this agent does not observe a check with id %.100q on node %.100q; /v1/catalog/observers/NODE tells who does", id, node)
		}
	case !ok:
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "this agent has no check with id %.100q", id)
	}
	return endpoint.JSON(convert.Transitions(checkState.Transitions)), nil
}
