package consul

import (
	"strings"

	"muster/catalog"
)

// The wire types are rows in the JSON form of both sides' HTTP APIs. They omit fields that are not copied.

type wireService struct {
	ID, Service       string
	Tags              []string
	Address           string
	TaggedAddresses   map[string]catalog.ServiceAddress
	Meta              map[string]string
	Port              int
	Weights           catalog.Weights
	EnableTagOverride bool
	ModifyIndex       uint64 `json:",omitempty"`
}

type wireCheck struct {
	CheckID, Name, Status, Notes, Output, ServiceID, Type string
	ModifyIndex                                           uint64 `json:",omitempty"`
}

type wireHost struct {
	ID, Node, Address string
	PeerName          string `json:",omitempty"` // set if the node belongs to a peered cluster
	TaggedAddresses   map[string]string
	Meta              map[string]string
	Services          []wireService
	Checks            []wireCheck
	ModifyIndex       uint64
}

func (w *wireHost) host() Host {
	h := Host{Node: &catalog.Node{
		ID: w.ID, Name: w.Node, Address: w.Address, TaggedAddresses: w.TaggedAddresses, Meta: w.Meta, ModifyIndex: w.ModifyIndex,
	}}
	for _, s := range w.Services {
		if s.Weights == (catalog.Weights{}) {
			s.Weights = catalog.DefaultWeights // registered by an old Consul version
		}
		h.Instances = append(h.Instances, &catalog.Instance{
			Node: w.Node, ID: s.ID, Name: s.Service, Tags: s.Tags, Address: s.Address, Port: s.Port, TaggedAddresses: s.TaggedAddresses,
			Meta: s.Meta, Weights: s.Weights, EnableTagOverride: s.EnableTagOverride, ModifyIndex: s.ModifyIndex,
		})
	}
	for _, c := range w.Checks {
		h.Checks = append(h.Checks, c.check(w.Node))
	}
	return h
}

func (c *wireCheck) check(node string) *catalog.Check {
	status := catalog.Status(c.Status)
	if !status.Valid() {
		status = catalog.Critical
	}
	return &catalog.Check{
		Node: node, ID: c.CheckID, Name: c.Name, Status: status, Notes: c.Notes, Output: clip(c.Output), ServiceID: c.ServiceID, Type: c.Type,
		ModifyIndex: c.ModifyIndex,
	}
}

// clip truncates an output to the catalog's limit.
func clip(output string) string {
	if len(output) <= catalog.MaxCheckOutput {
		return output
	}
	return strings.ToValidUTF8(output[:catalog.MaxCheckOutput], "")
}

// wireRegister is the body of catalog/register.
type wireRegister struct {
	ID                        string `json:",omitempty"`
	Datacenter, Node, Address string
	TaggedAddresses           map[string]string
	NodeMeta                  map[string]string
	Service                   *wireService `json:",omitempty"`
	Checks                    []wireCheck  `json:",omitempty"`
}

// wireDeregister is the body of catalog/deregister.
type wireDeregister struct {
	Datacenter, Node   string
	ServiceID, CheckID string `json:",omitempty"`
}

// request returns the route and body of the Consul request for a change.
func (c *Change) request(datacenter string) (route string, body any) {
	if r := c.Remove; r != nil {
		return "/v1/catalog/deregister", wireDeregister{datacenter, r.Node, r.ServiceID, r.CheckID}
	}
	r := c.Register
	out := wireRegister{ID: r.Node.ID, Datacenter: datacenter, Node: r.Node.Name, Address: r.Node.Address, TaggedAddresses: r.Node.TaggedAddresses, NodeMeta: r.Node.Meta}
	if i := r.Instance; i != nil {
		out.Service = &wireService{
			ID: i.ID, Service: i.Name, Tags: i.Tags, Address: i.Address, Port: i.Port, TaggedAddresses: i.TaggedAddresses,
			Meta: i.Meta, Weights: i.Weights, EnableTagOverride: i.EnableTagOverride,
		}
	}
	for _, k := range r.Checks {
		out.Checks = append(out.Checks, wireCheck{CheckID: k.ID, Name: k.Name, Status: string(k.Status), Notes: k.Notes, Output: k.Output, ServiceID: k.ServiceID, Type: k.Type})
	}
	return "/v1/catalog/register", out
}
