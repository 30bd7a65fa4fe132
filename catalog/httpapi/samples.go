package httpapi

import "muster/catalog/api"

// The samples are rows on which a ?filter is tried before it is used. Each list
// has one element, so that a selector which leads through it is tried too.

func sampleNode() *api.Node { return &api.Node{} }

func sampleCatalogService() *api.CatalogService {
	return &api.CatalogService{ServiceTags: []string{""}}
}

func sampleNodeService() *api.NodeService { return &api.NodeService{Tags: []string{""}} }

func sampleCheck() *api.HealthCheck { return &api.HealthCheck{ServiceTags: []string{""}} }

func sampleEntry() *api.ServiceEntry {
	return &api.ServiceEntry{Node: sampleNode(), Service: sampleNodeService(), Checks: []*api.HealthCheck{sampleCheck()}}
}
