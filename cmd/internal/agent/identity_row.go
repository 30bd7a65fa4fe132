package agent

import "muster/catalog"

// Row returns this node's catalog row as the configuration defines it.
func (a *Agent) nodeRow() catalog.Node {
	cfg := a.config()
	n := catalog.Node{
		ID: a.id, Name: cfg.NodeName, Address: cfg.AdvertiseAddr.String(), Datacenter: cfg.Datacenter,
		TaggedAddresses: cfg.TaggedAddresses(),
		Meta:            nodeMeta(cfg),
	}
	if cfg.Locality != (catalog.Locality{}) {
		n.Locality = &cfg.Locality // safe to share: a reload replaces the configuration
	}
	return n
}
