package httpapi

import (
	"net/http"

	"muster/catalog/command"
)

// updateRoutes are the paths of keys and records of dynamic updates. Servers alone have the keys.
func (s *Server) updateRoutes() []route {
	return []route{
		{template: "/v1/dns/keys", place: byServer, methods: get(readsCluster, s.listDNSKeys)},
		{template: "/v1/dns/key/{name}", place: byServer, methods: map[string]method{
			http.MethodPut: {changesCluster, s.setDNSKey}, http.MethodDelete: {changesCluster, s.deleteDNSKey},
		}},
		{template: "/v1/dns/records", place: byServer, methods: map[string]method{
			http.MethodGet: {readsCluster, s.listDNSRecords}, http.MethodDelete: {changesCluster, s.deleteDNSRecords},
		}},
	}
}

// changeDNS commits a command, once all servers know it.
func (s *Server) changeDNS(r *request, c command.Command) error {
	if err := s.deps.State.Snapshot().TakesDNS(); err != nil {
		return err
	}
	_, err := s.apply(r, c)
	return err
}
