package httpapi

import (
	"net/http"

	"muster/catalog"
	"muster/catalog/api"
)

// afarHeader asks the servers of another datacenter for addresses as they are seen from outside.
const afarHeader = "X-Muster-From-Afar"

// askFromAfar tells the next agent whether the answer is for another datacenter whose agents want public addresses. The
// agent that the client asks decides.
func (s *Server) askFromAfar(q *request, h http.Header) {
	if q.Context().Value(passedKey{}) != nil {
		return
	}
	h.Del(afarHeader)
	if s.cfg.TranslateWAN && !s.ownDatacenter(q.query.Get("dc")) {
		h.Set(afarHeader, "1")
	}
}

// asksFromAfar reports whether such an answer is wanted here.
func (s *Server) asksFromAfar(q *request) bool {
	return q.Context().Value(passedKey{}) != nil && q.Header.Get(afarHeader) != ""
}

// fromAfar replaces the addresses of nodes and instances in an answer by those that other datacenters reach them at.
func fromAfar(value any) {
	switch v := value.(type) {
	case []*api.Node:
		for _, n := range v {
			translateNode(n)
		}
	case []*api.CatalogService:
		for _, c := range v {
			if wan := c.TaggedAddresses["wan"]; wan != "" {
				c.Address = wan
			}
			c.ServiceAddress, c.ServicePort = serviceFromAfar(c.ServiceAddress, c.ServicePort, c.ServiceTaggedAddresses)
		}
	case []*api.ServiceEntry:
		for _, e := range v {
			translateNode(e.Node)
			translateService(e.Service)
		}
	case *api.NodeServices:
		translateNode(v.Node)
		for _, i := range v.Services {
			translateService(i)
		}
	case *api.NodeServiceList:
		translateNode(v.Node)
		for _, i := range v.Services {
			translateService(i)
		}
	}
}

func translateNode(n *api.Node) {
	if n != nil && n.TaggedAddresses["wan"] != "" {
		n.Address = n.TaggedAddresses["wan"]
	}
}

func translateService(i *api.NodeService) {
	i.Address, i.Port = serviceFromAfar(i.Address, i.Port, i.TaggedAddresses)
}

func serviceFromAfar(address string, port int, tagged map[string]api.ServiceAddress) (string, int) {
	seen := (&catalog.Instance{Address: address, Port: port, TaggedAddresses: map[string]catalog.ServiceAddress{"wan": catalog.ServiceAddress(tagged["wan"])}}).FromAfar()
	return seen.Address, seen.Port
}
