package api

// DNSExceptions says where an agent's DNS answers do not follow from the statuses in its catalog. Any other instance is
// in DNS exactly if it passes or warns. Consul has no equivalent.
type DNSExceptions struct {
	// Failure is set if the agent answers for no service at all, and says why.
	Failure   string `json:",omitempty"`
	Instances []InstanceException
	Tags      []TagException
}

// InstanceException is an instance that is out although it passes or warns, in although it fails, or late.
type InstanceException struct {
	Service, Node, ID string
	InDNS, Late       bool
	Why               string // for people
}

// TagException is an exclusive tag that has no healthy holder, or a rival.
type TagException struct {
	Service, Tag string
	Vacant       bool   // otherwise several instances claim it
	Why          string // for people
}
