package httpapi

import (
	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
)

func (s *Server) coordinateRoutes() []route {
	return []route{
		{template: "/v1/coordinate/nodes", place: ofView, methods: get(perObject, s.coordinateNodes)},
		{template: "/v1/coordinate/node/{node}", place: ofView, methods: get(perObject, s.coordinateNode)},
		{template: "/v1/coordinate/datacenters", place: ofServers, methods: get(open, s.coordinateDatacenters)},
		{template: "/v1/coordinate/update", place: ofView, methods: put(perObject, s.coordinateUpdate)},
	}
}

func shapeCoordinate(c *catalog.NodeCoordinate) api.CoordinateEntry {
	return api.CoordinateEntry{Node: c.Node, Coord: &c.Coord}
}

// coordinateNodes lists where the nodes of this datacenter are.
func (s *Server) coordinateNodes(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		rows, mark := snap.Coordinates()
		if r.query.Get("segment") != "" { // there are no others than that without a name
			rows = nil
		}
		return found{value: each(rows, shapeCoordinate), mark: mark}, nil
	})
}

// coordinateNode is a list of one, or 404.
func (s *Server) coordinateNode(r *request) (answer, error) {
	node, err := r.name("node")
	if err != nil {
		return answer{}, err
	}
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		if err := r.may(acl.Node, acl.Read, node); err != nil {
			return found{}, err
		}
		row, mark := snap.Coordinate(node)
		if row == nil || r.query.Get("segment") != "" {
			return found{mark: mark, missing: true}, nil
		}
		return found{value: []api.CoordinateEntry{shapeCoordinate(row)}, mark: mark}, nil
	})
}

func (s *Server) coordinateDatacenters(*request) (answer, error) {
	if s.deps.Coordinates == nil {
		return reply([]api.CoordinateDatacenter{}), nil
	}
	return reply(nonNil(s.deps.Coordinates())), nil
}

// coordinateBody is the body of coordinate/update.
type coordinateBody struct {
	Datacenter string
	Node       string
	Segment    string
	Coord      *catalog.Coordinate
}

// coordinateUpdate says where a node is that no agent runs on. Of a node that is not
// registered nothing is kept, and nothing said, as with Consul.
func (s *Server) coordinateUpdate(r *request) (answer, error) {
	var body coordinateBody
	if err := r.decodeKnowing(&body, foreignRowKey); err != nil {
		return answer{}, err
	}
	if a, passed, err := s.elsewhereByBody(ofView, r, body.Datacenter); passed || err != nil {
		return a, err
	}
	switch {
	case body.Node == "":
		return answer{}, catalog.Errorf(catalog.Invalid, "Node: is missing")
	case body.Segment != "":
		return answer{}, catalog.Errorf(catalog.Invalid, "Segment: %.40q does not exist; there are no segments", body.Segment)
	case body.Coord == nil:
		return answer{}, catalog.Errorf(catalog.Invalid, "Coord: is missing")
	}
	if err := plain("Node", body.Node); err != nil {
		return answer{}, err
	}
	if err := body.Coord.Validate(); err != nil {
		return answer{}, err
	}
	update := catalog.NodeCoordinate{Node: body.Node, Coord: *body.Coord}
	if _, err := s.apply(r, &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{update}}); err != nil {
		return answer{}, err
	}
	return answer{}, nil
}
