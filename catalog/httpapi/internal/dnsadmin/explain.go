package dnsadmin

import (
	"fmt"
	"net/http"
	"strings"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
)

// Explainer reports what this agent's DNS server answers, and why. It does not block, contacts no other agent, and is
// safe for concurrent use.
type Explainer interface {
	// Explain takes a question of class IN in presentation format. The error is Invalid for a name or type that DNS
	// cannot represent, and TooLarge if the instances repeat too many checks of their nodes.
	Explain(name, qtype string, tcp bool) (api.Explanation, error)
	// Exceptions covers all services of the datacenter, whatever the caller may read.
	Exceptions() api.DNSExceptions
	// Flush removes the recursors' cached answers for a name and all names below it, and returns their number. The error
	// is Invalid for a name that DNS cannot represent.
	Flush(name string) (int, error)
}

// explain accepts ?name, ?type (default A) and ?tcp.
func (h *handlers) explain(r *endpoint.Request) (endpoint.Response, error) {
	if h.DNS == nil {
		return endpoint.Response{}, endpoint.Errorf(http.StatusNotFound, "DNS is off on this agent")
	}
	name, qtype := r.Query.Get("name"), r.Query.Get("type")
	if name == "" {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "name: say which name, such as name=web.service.consul")
	}
	if err := endpoint.ValidName("name", name); err != nil {
		return endpoint.Response{}, err
	}
	if qtype == "" {
		qtype = "A"
	}
	tcp, err := r.Flag("tcp")
	if err != nil {
		return endpoint.Response{}, err
	}
	if !r.IsLocalDatacenter(r.Query.Get("dc")) {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "dc: an agent explains its own answers only; ask one of that datacenter")
	}
	e, err := h.DNS.Explain(name, qtype, tcp)
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := h.authorizeExplanation(r, &e); err != nil {
		return endpoint.Response{}, err
	}
	// The rule and its recursors are configuration. The cache shows which names the agent's clients have looked up.
	if f := e.Forwarding; f != nil && r.Check(acl.Agent, acl.Read, e.Agent.Node) != nil && !r.ReportOnly() {
		e.Recursors, e.Forwarding = []string{}, &api.ExplainedForwarding{
			Name: f.Name, Recursors: []api.ExplainedRecursor{}, Missing: []string{}, Cached: []api.CachedAnswer{},
			Withheld: fmt.Sprintf("the token lacks agent:read on %q", e.Agent.Node),
		}
	}
	if e.Agent.Files != "" && r.Check(acl.Agent, acl.Read, e.Agent.Node) != nil && !r.ReportOnly() {
		e.Agent.Files = "they differ from what the agent runs with; the details need agent:read"
	}
	if len(e.Answer) == 0 {
		if why := h.invalidNameReason(r, name); why != "" {
			e.Reason = why
		}
	}
	return endpoint.JSON(e), nil
}

// authorizeExplanation requires read access to every service and node that the explanation mentions.
func (h *handlers) authorizeExplanation(r *endpoint.Request, e *api.Explanation) error {
	if _, err := r.VisibleSnapshot(); err != nil || r.Caller().Authorizer == nil { // the rules may be newer than the request
		return err
	}
	read := func(service, node string) (err error) {
		if service != "" {
			err = r.Check(acl.Service, acl.Read, service)
		}
		if err == nil && node != "" {
			err = r.Check(acl.Node, acl.Read, node)
		}
		return err
	}
	for i := range e.Names {
		name := &e.Names[i]
		err := read(name.Service, name.Node)
		for j := 0; err == nil && j < len(name.Considered); j++ {
			err = read(name.Considered[j].Service, name.Considered[j].Node)
		}
		if err != nil {
			return r.Enforce(err)
		}
	}
	return nil
}

// invalidNameReason explains a missing answer for a service or node whose name is not valid in DNS. Otherwise it
// returns "".
func (h *handlers) invalidNameReason(r *endpoint.Request, name string) string {
	snap, err := r.VisibleSnapshot()
	if err != nil {
		return ""
	}
	service, _, _ := strings.Cut(name, ".service.")
	if err := catalog.ValidServiceName(service); err != nil && snap.HasService(service) {
		return fmt.Sprintf("the service %q is registered, but its name is not valid in DNS. Programs can find it over HTTP", service)
	}
	node, _, _ := strings.Cut(name, ".node.")
	if err := catalog.ValidNodeName(node); err != nil && snap.Node(node) != nil {
		return fmt.Sprintf("the node %q is registered, but its name is not valid in DNS. Programs can find it over HTTP", node)
	}
	return ""
}
