package api

// DNSExceptions says where an agent's DNS answers do not follow from the statuses in its catalog. Any other instance is
// in DNS exactly if it passes or warns. Consul has no equivalent.
type DNSExceptions struct {
	// Failure is set if the agent answers for no service at all, and says why.
	Failure   string `json:",omitempty"`
	Instances []InstanceException
	Tags      []TagException
	// Unobserved are the first 500 checks whose status is old, because certainly nobody probes them.
	Unobserved []UnobservedCheck `json:",omitempty"`
}

// UnobservedCheck is a check of a node without an agent that no agent probes.
type UnobservedCheck struct {
	Node, CheckID      string
	Service, ServiceID string // empty for a node check
	Why                string // for people
	Certain            bool   // otherwise another program may write its status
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
