package api

// DNSExceptions says where an agent's DNS answers do not follow from the statuses in its catalog. Any other instance is
// in DNS exactly if it passes or warns. Consul has no equivalent.
type DNSExceptions struct {
	// Failure is set if the agent answers for no service at all, and says why.
	Failure   string `json:",omitempty"`
	Instances []InstanceException
	Tags      []TagException
	// Claims names the instances that compete for an exclusive tag. It omits a holder that nobody competes with.
	Claims []TagClaim `json:",omitempty"`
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
	LateCause         string `json:",omitempty"` // as in [CheckStanding]
	// OnLoopback means that it is out only because it is on the loopback of another host, which is no failure.
	OnLoopback bool   `json:",omitempty"`
	Why        string // for people
}

// TagException is an exclusive tag that has no healthy holder, or a rival.
type TagException struct {
	Service, Tag string
	Vacant       bool   // otherwise several instances claim it
	Why          string // for people
}

// TagClaim is the claim of one instance to an exclusive tag.
type TagClaim struct {
	Service, Tag string
	Node, ID     string
	Standing     ClaimStanding
	// Force says whether force-primary would give the tag to an instance that is kept out. It is empty for the others.
	Force ForceVerdict `json:",omitempty"`
}

// ClaimStanding says what has become of a claim.
type ClaimStanding string

// The standings of claims.
const (
	ClaimHolder  ClaimStanding = "holder"   // the instance has the tag
	ClaimRival   ClaimStanding = "rival"    // the instance is healthy, but another has the tag
	ClaimKeptOut ClaimStanding = "kept-out" // single_primary ignores the claim, because the instance may lack writes
)

// ForceVerdict says whether the servers would accept force-primary for an instance, or why not.
type ForceVerdict string

// The verdicts on force-primary.
const (
	ForceAllowed       ForceVerdict = "allowed"
	ForceHealthyHolder ForceVerdict = "healthy-holder" // a healthy instance has the tag
	ForceMaintenance   ForceVerdict = "maintenance"    // the instance is in maintenance
	ForceUnfit         ForceVerdict = "unfit"          // the instance is not healthy, or its agent does not report
)
