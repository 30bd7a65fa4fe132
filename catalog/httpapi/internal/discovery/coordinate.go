package discovery

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

func (h *handlers) coordinateRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/coordinate/nodes", endpoint.ViewData, endpoint.Get(endpoint.PerObject, h.coordinateNodes)),
		endpoint.NewRoute("/v1/coordinate/node/{node}", endpoint.ViewData, endpoint.Get(endpoint.PerObject, h.coordinateNode)),
		endpoint.NewRoute("/v1/coordinate/datacenters", endpoint.ServerData, endpoint.Get(endpoint.Public, h.coordinateDatacenters)),
		endpoint.NewRoute("/v1/coordinate/update", endpoint.ViewData, endpoint.Put(endpoint.PerObject, h.coordinateUpdate)),
	}
}

func convertCoordinate(c *catalog.NodeCoordinate) api.CoordinateEntry {
	return api.CoordinateEntry{Node: c.Node, Coord: &c.Coord}
}

// coordinateNodes lists the coordinates of this datacenter's nodes.
func (h *handlers) coordinateNodes(r *endpoint.Request) (endpoint.Response, error) {
	return r.ReadList(func(snap *state.Snapshot) (endpoint.Result, error) {
		rows, index := snap.Coordinates()
		if r.Query.Get("segment") != "" { // only the default segment exists
			rows = nil
		}
		return endpoint.Result{Value: convert.Each(rows, convertCoordinate), Index: index}, nil
	})
}

// coordinateNode responds with a list of one coordinate, or 404.
func (h *handlers) coordinateNode(r *endpoint.Request) (endpoint.Response, error) {
	node, err := r.PathName("node")
	if err != nil {
		return endpoint.Response{}, err
	}
	return r.ReadList(func(snap *state.Snapshot) (endpoint.Result, error) {
		if err := r.Check(acl.Node, acl.Read, node); err != nil {
			return endpoint.Result{}, err
		}
		row, index := snap.Coordinate(node)
		if row == nil || r.Query.Get("segment") != "" {
			return endpoint.Result{Index: index, Missing: true}, nil
		}
		return endpoint.Result{Value: []api.CoordinateEntry{convertCoordinate(row)}, Index: index}, nil
	})
}

func (h *handlers) coordinateDatacenters(*endpoint.Request) (endpoint.Response, error) {
	return endpoint.JSON(convert.NonNil(h.Datacenters.Coordinates())), nil
}

// coordinateBody is the body of coordinate/update.
type coordinateBody struct {
	Datacenter string
	Node       string
	Segment    string
	Coord      *catalog.Coordinate
}

// coordinateUpdate sets the coordinate of a node without an agent. As in Consul, an unregistered node is silently
// ignored.
func (h *handlers) coordinateUpdate(r *endpoint.Request) (endpoint.Response, error) {
	var body coordinateBody
	if err := r.DecodeWith(&body, endpoint.RejectScopeKeys); err != nil {
		return endpoint.Response{}, err
	}
	if res, forwarded, err := r.ForwardByBody(endpoint.ViewData, body.Datacenter); forwarded || err != nil {
		return res, err
	}
	switch {
	case body.Node == "":
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Node: is missing")
	case body.Segment != "":
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Segment: %.40q does not exist; there are no segments", body.Segment)
	case body.Coord == nil:
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Coord: is missing")
	}
	if err := endpoint.ValidName("Node", body.Node); err != nil {
		return endpoint.Response{}, err
	}
	if err := body.Coord.Validate(); err != nil {
		return endpoint.Response{}, err
	}
	update := catalog.NodeCoordinate{Node: body.Node, Coord: *body.Coord}
	if _, err := r.Apply(&command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{update}}); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, nil
}
