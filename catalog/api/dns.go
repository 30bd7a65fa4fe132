package api

import "time"

// Explanation is a DNS server's answer to a question, with the reasons for it.
type Explanation struct {
	Name  string // fully qualified
	Type  string
	TCP   bool   // asked over TCP
	Rcode string // such as "NOERROR", "NXDOMAIN"
	// Answer, Authority and Additional are records in zone file format. Their order is random for each answer.
	Answer     []string
	Authority  []string
	Additional []string
	Reason     string // why there is no answer; empty when there is one
	ErrorCode  int    // extended DNS error (RFC 8914) for Reason; 0 is "other"
	Stale      bool   // the agent's catalog has not been confirmed recently

	Names     []ExplainedName // in lookup order: the question's name, then alias targets
	Recursors []string        // would resolve the rest; the explanation does not query them
	// Forwarding is set if recursors would resolve the rest. If Names is empty, that is the question's own name, and Rcode
	// and Reason are what a client gets that does not ask for recursion.
	Forwarding *ExplainedForwarding `json:",omitempty"`
	// NoRecursorFor is the target of the last alias, if it is outside the zones and neither a recursor nor a name
	// server of the agent's host would get it. The answer then has no address, and only a resolver that follows aliases
	// itself finds one.
	NoRecursorFor string `json:",omitempty"`
	Message       ExplainedMessage
	Agent         ExplainedAgent
}

// ExplainedForwarding says where a name outside the zones is forwarded, and what is cached for it.
type ExplainedForwarding struct {
	Name      string // the question's name, or the target of its last alias
	Domain    string // of the rule that applies; "." for the rule for all other names
	OfHost    bool   `json:",omitempty"` // no rule applies to an alias's target, so Recursors are the servers in resolv.conf
	Strategy  string // "sequential" or "random"
	Recursors []ExplainedRecursor
	Missing   []string // why a file or a host name of the rule has no address
	Cached    []CachedAnswer
	Withheld  string `json:",omitempty"` // why Cached is left empty for this token
}

// ExplainedRecursor is an upstream resolver.
type ExplainedRecursor struct {
	Address   string
	Source    string     `json:",omitempty"` // the file or the host name that gave the address
	DownSince *time.Time // null while it replies
	RTT       string     `json:",omitempty"` // smoothed, as a Go duration; empty before its first answer
}

// CachedAnswer is a recursor's answer in an agent's cache.
type CachedAnswer struct {
	DO, CD   bool // flags of the queries that get it
	Rcode    string
	Answer   []string // records in zone file format
	Error    string   `json:",omitempty"` // for SERVFAIL, how each recursor failed
	From     string   `json:",omitempty"` // address of the recursor that sent it
	Failover bool     // the first recursor gave no answer
	Left     string   // time until it expires, as a Go duration; negative after that
	Expired  bool     // it is used only while the recursors fail
}

// DNSFlush is the result of flushing an agent's cache of forwarded answers.
type DNSFlush struct {
	Flushed int // number of answers removed
}

// ExplainedName is one name looked up in one zone.
type ExplainedName struct {
	Name       string
	Zone       string
	ReadAs     string // human-readable, such as `service "web" with tag "v1"`
	Form       string // this and the next fields are the parsed name; unused ones are empty
	Service    string
	Tag        string
	Node       string
	Query      string // name or ID of a prepared query
	Address    string
	Datacenter string
	TTL        []ExplainedTTL
	Kept       int // records that the answer limit allows; 0 if no limit applied
	Of         int // records before the limit; 0 if no limit applied
	// Near is the node by whose distance the records are sorted. Without it the order is random.
	Near string `json:",omitempty"`
	// Withheld names the permission that the DNS token lacks to see more instances.
	Withheld string `json:",omitempty"`
	// Refused lists this agent's registrations of the service that the servers refuse, and why. The catalog may be outdated
	// for them.
	Refused []string `json:",omitempty"`
	// Problems says which of this host's containers are not registered under the name as their labels ask, and why.
	Problems []string `json:",omitempty"`
	// Outdated names each source of the instances that nobody keeps current, with its age and the reason.
	Outdated []string `json:",omitempty"`
	// Conflicts names the instances that claim the same exclusive tag.
	Conflicts []string `json:",omitempty"`
	// KeptOut describes the instances that claim a tag, but that single_primary keeps from getting it.
	KeptOut []string `json:",omitempty"`
	// Unprotected says where single_primary is not active yet, and which instances lack it although others have it.
	Unprotected []string `json:",omitempty"`
	// LocalKept of LocalOf instances are in LocalWithin, which is this agent's zone or region and has enough instances.
	LocalKept   int    `json:",omitempty"`
	LocalOf     int    `json:",omitempty"`
	LocalWithin string `json:",omitempty"`
	Brake       *Brake `json:",omitempty"` // the service's brake, if any
	// Written are the dynamic records at the name. HiddenBy is the catalog entry with the same name, which takes
	// precedence over them.
	Written    []DNSRecord `json:",omitempty"`
	HiddenBy   string      `json:",omitempty"`
	Considered []ExplainedInstance
	// Datacenters are the other datacenters, nearest first, if the name covers several and the answer depends on them.
	Datacenters []ExplainedDatacenter `json:",omitempty"`
}

// ExplainedDatacenter says whether an answer may use the copy of another datacenter.
type ExplainedDatacenter struct {
	Name   string
	Status string // "current", "presumed current", "out of reach", "in maintenance" or "not loaded"
}

// ExplainedTTL is the TTL of records or of a negative answer, and its origin.
type ExplainedTTL struct {
	Seconds uint32
	From    string // a configuration key, or a description
}

// NoServiceTTL is the [ExplainedTTL.From] of a service for which nothing sets a TTL.
const NoServiceTTL = "no key of dns_config.service_ttl matches"

// ExplainedInstance is a candidate instance, or a candidate node if ID is empty.
type ExplainedInstance struct {
	Node      string
	ID        string
	Service   string
	Source    string `json:",omitempty"` // "file", "http", "agent" for another agent, or the system it was copied from, such as "docker"
	Tags      []string
	Addresses []string // IPv4, IPv6, or else a host name
	URLs      []string `json:",omitempty"` // addresses and tagged addresses that are URLs, which DNS omits
	Port      int
	Weight    *int   // effective weight; null if weights do not apply
	RTT       string `json:",omitempty"` // estimated from Near, as a Go duration; empty if unused or unknown
	Region    string `json:",omitempty"` // where it runs, if registered
	Zone      string `json:",omitempty"`
	Status    string
	In        bool   // the answer contains a record for it
	Verdict   string // such as "answered", "critical", "lacks-tag"
	Why       string // human-readable form of Verdict
	// Guard is the guard that affects the instance, if any. "brake", "last-passing", "all-critical" and "last-of-name"
	// keep it in answers although it is critical, and "last-server" in the NS records.
	// "slow-start" raises its weight gradually.
	Guard    string
	GuardWhy string // human-readable form of the field above
	Checks   []ExplainedCheck
	// Late says that one of its checks is late. If that takes the instance out, Verdict is "late".
	Late bool `json:",omitempty"`
	// OutOfReach says that the asked agent cannot reach its host. If that takes the instance out, Verdict is "out-of-reach".
	OutOfReach bool `json:",omitempty"`
	// Light is set if its address has a small weight, to the fraction of the answers that have it. In the others, Verdict
	// is "not-drawn".
	Light *float64 `json:",omitempty"`
	// Datacenter is set if the name covers several datacenters.
	Datacenter string `json:",omitempty"`
	// LoopbackOnly is the instance's address and port if its program listens only on loopback. Only its own agent knows.
	LoopbackOnly string `json:",omitempty"`
	// PrivatePort is the address and port of a container's instance, if that is on loopback and the cluster has other hosts.
	PrivatePort string `json:",omitempty"`
	// StrayTarget is the address of another instance, if the health checks probe only others. Only its own agent knows.
	StrayTarget string `json:",omitempty"`
	// HasTagRule says that the instance has a rule for a tag of the name.
	HasTagRule bool `json:",omitempty"`
	// TagChecks are the checks of the instance's tag rules. Only its own agent knows them.
	TagChecks []ExplainedTagCheck `json:",omitempty"`
}

// ExplainedTagCheck is the latest result of the check of a tag rule. The catalog has no row for it, so it has no index.
type ExplainedTagCheck struct {
	Tag   string
	Asked bool // the name has this tag
	Check ExplainedCheck
}

// ExplainedCheck is a check of an instance or of its node.
type ExplainedCheck struct {
	CheckID     string
	Name        string
	Type        string
	Status      string
	OfNode      bool // it is a node check
	Against     bool // it excludes the instance or lowers its weight
	Output      string
	Notes       string     // for a maintenance check, the reason
	ModifyIndex uint64     // raft index of the check's last change, including changes of its output
	Since       *time.Time // when Status last changed; null if only another agent knows
	OrBefore    bool       // the status may be older: Since is when this agent first saw it
	// Transitions are the last status changes, oldest first. They are null if only another agent knows.
	Transitions []CheckTransition
	// Late and LateCause are as in [CheckStanding]. The cause can also be "silent-node", for an instance from Kubernetes.
	Late      bool   `json:",omitempty"`
	LateCause string `json:",omitempty"`
	// DrainOver is as in [CheckStanding].
	DrainOver bool `json:",omitempty"`
	// Awaited is as in [CheckStanding]. It is set only for checks of this agent.
	Awaited bool `json:",omitempty"`
	// Unprobed is as in [CheckStanding]. It is set only for checks of this agent.
	Unprobed *Unprobed `json:",omitempty"`
	// Unobserved is set if the check's node has no agent, and no other agent probes it.
	Unobserved *UnobservedCheck `json:",omitempty"`
	// Uncommitted is set for evidence that this agent's DNS uses, but that its catalog does not have. Output describes it.
	Uncommitted bool            `json:",omitempty"`
	Listener    string          `json:",omitempty"` // see [CheckStanding]; only for checks of this agent
	ListenerWhy string          `json:",omitempty"` // human-readable form of the field above
	Observers   []CheckObserver `json:",omitempty"` // only for checks that other agents observe
}

// ExplainedMessage says how the answer fits into a message of the largest size that the server sends.
type ExplainedMessage struct {
	Limit     int // maximum size in bytes
	Size      int // actual size in bytes
	Sent      int // number of answer records
	Truncated bool
}

// ExplainedAgent describes the agent that answered, and its data.
type ExplainedAgent struct {
	Node       string
	Datacenter string
	Version    string
	// CopyOf is the other datacenter whose catalog the answer comes from. It is empty for the agent's own.
	CopyOf string `json:",omitempty"`
	Ready  bool   // the catalog is loaded
	Index  uint64 // index of that catalog at this agent
	Age    string // since it was last known to be current, as a Go duration; "0s" on a leader
	// Files says why the agent does not run with what its config files say. It is empty if the agent does.
	Files string `json:",omitempty"`
}

// DNSKey is a TSIG key for dynamic updates and zone transfers.
type DNSKey struct {
	Name      string
	Algorithm string
	// Secret is returned only by the request that sets it.
	Secret []byte `json:",omitempty"`
	// Transfer allows zone transfers.
	Transfer bool
	// Names are the names that the key may write, relative to the domain. A * matches one or more labels. A network
	// stands for its reverse names.
	Names []string
	// Lifetime is how long a record remains unless it is written again, as a Go duration. Empty means until it is
	// deleted.
	Lifetime string
	Records  int // number of records that the key has written

	CreateIndex, ModifyIndex uint64
}

// DNSRecord is a record that a dynamic update added.
type DNSRecord struct {
	Name    string // relative to the domain, which itself is @; reverse names end with a dot
	Type    string
	TTL     uint32
	Data    string // in zone file format
	Key     string // the key that last wrote it
	Written time.Time
	Ends    *time.Time `json:",omitempty"` // when it expires unless it is written again

	CreateIndex, ModifyIndex uint64
}

// DNSSEC describes how the DNS zones are signed.
type DNSSEC struct {
	Signed bool
	// HoldDown is how long resolvers must see a new key before they trust it automatically (RFC 5011), as a Go
	// duration.
	HoldDown string
	Keys     []DNSSECKey
	Zones    []DNSSECZone // empty if the zones are unsigned
	// AwaitsConfirmation means that a rollover is waiting for an operator to confirm that all resolvers trust the new
	// key.
	AwaitsConfirmation bool
	// Restored means that the keys come from a restored snapshot, which may be older than the last rollover.
	Restored    bool
	ModifyIndex uint64
}

// DNSSECKey is the public part of a zone key.
type DNSSECKey struct {
	KeyTag  uint16 // key tag of its trust anchor
	State   string // coming, active, leaving or revoked
	Since   time.Time
	Created time.Time
	Next    *time.Time // time of its next state change; null if that is not timed
}

// DNSSECZone is a zone with its trust anchors.
type DNSSECZone struct {
	Name    string // fully qualified
	Anchors []DNSSECAnchor
}

// DNSSECAnchor holds the data of a key's DS and DNSKEY records.
type DNSSECAnchor struct {
	KeyTag     uint16
	State      string
	DS, DNSKEY string
}
