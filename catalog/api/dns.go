package api

import "time"

// Explanation is what a DNS server answers to a question, and why.
type Explanation struct {
	Name  string // fully qualified
	Type  string
	TCP   bool   // asked over TCP
	Rcode string // such as "NOERROR", "NXDOMAIN"
	// Answer, Authority and Additional are records in zone-file text, in an order drawn
	// anew for every answer.
	Answer     []string
	Authority  []string
	Additional []string
	Reason     string // why there is no answer; empty when there is one
	ErrorCode  int    // extended error (RFC 8914) that goes with the reason; 0 is "other"
	Stale      bool   // from a view that has not been confirmed for a while

	Names     []ExplainedName // as looked up: the name asked for, then those that aliases led to
	Recursors []string        // asked for the rest, which this explanation does not do
	Message   ExplainedMessage
	Agent     ExplainedAgent
}

// ExplainedName is one name looked up in one zone.
type ExplainedName struct {
	Name       string
	Zone       string
	ReadAs     string // for people: `service "web" with tag "v1"`
	Form       string // the parts of it; what does not apply is empty
	Service    string
	Tag        string
	Node       string
	Query      string // name or id of a prepared query
	Address    string
	Datacenter string
	TTL        []ExplainedTTL
	Kept       int // records that a limit lets into one answer; 0: there was no limit to apply
	Of         int // records there were to choose from; 0 likewise
	// Near is the node that records are ordered by the distance from; without it order is by chance.
	Near string `json:",omitempty"`
	// Withheld says what the token that DNS uses lacks to answer more instances.
	Withheld string `json:",omitempty"`
	// Refused says which registrations of the service at this agent ACLs refuse, and why. The catalog may be outdated for them.
	Refused []string `json:",omitempty"`
	// LocalKept of LocalOf instances are in LocalWithin, a zone or region of this agent, which has enough.
	LocalKept   int    `json:",omitempty"`
	LocalOf     int    `json:",omitempty"`
	LocalWithin string `json:",omitempty"`
	Brake       *Brake `json:",omitempty"` // of the service; null: there is none
	// Written are the records of dynamic updates at the name. HiddenBy is what has the name in the catalog, so that they are not answered.
	Written    []DNSRecord `json:",omitempty"`
	HiddenBy   string      `json:",omitempty"`
	Considered []ExplainedInstance
}

// ExplainedTTL is how long records, or their lack, may be kept, and what says so.
type ExplainedTTL struct {
	Seconds uint32
	From    string // a configuration key, or words
}

// ExplainedInstance is an instance that was considered or, without ID, a node.
type ExplainedInstance struct {
	Node      string
	ID        string
	Service   string
	Source    string `json:",omitempty"` // "file", "http", that of another "agent", or what it was copied from, such as "docker"
	Tags      []string
	Addresses []string // IPv4, IPv6, or else a host name
	URLs      []string `json:",omitempty"` // addresses and tagged addresses that are URLs, which DNS leaves out
	Port      int
	Weight    *int   // in effect; null where weights play no part
	RTT       string `json:",omitempty"` // a Go duration, estimated, from Near; empty where it plays no part or is not known
	Region    string `json:",omitempty"` // where it runs, if somebody has said
	Zone      string `json:",omitempty"`
	Status    string
	In        bool   // the answer holds a record of it
	Verdict   string // such as "answered", "critical", "lacks-tag"
	Why       string // the verdict for people
	// Guard is what a guard does for it: "brake", "last-passing" or "all-critical" keep it in
	// answers although it is critical, "slow-start" has its weight grow. Empty: nothing.
	Guard    string
	GuardWhy string // the same for people
	Checks   []ExplainedCheck
}

// ExplainedCheck is a check of an instance or of its node.
type ExplainedCheck struct {
	CheckID     string
	Name        string
	Type        string
	Status      string
	OfNode      bool // it watches the node, not the instance alone
	Against     bool // it is what keeps the instance out, or its weight down
	Output      string
	Notes       string     // the reason, of a maintenance check
	ModifyIndex uint64     // raft index of the last change of the check, its output included
	Since       *time.Time // of the status; null where only another agent could know
	OrBefore    bool       // Since is when this agent began to know
	// Transitions are the last changes of the status, oldest first; null where only another agent could know.
	Transitions []CheckTransition
	Listener    string          `json:",omitempty"` // as in [CheckStanding], of a check of this agent
	ListenerWhy string          `json:",omitempty"` // the same for people
	Observers   []CheckObserver `json:",omitempty"` // of a check that agents other than its owner observe
}

// ExplainedMessage is how the answer fits its message, for a client that takes the largest we send.
type ExplainedMessage struct {
	Limit     int // octets it may have
	Size      int // octets it has
	Sent      int // answer records in it
	Truncated bool
}

// ExplainedAgent is who answered, and from what.
type ExplainedAgent struct {
	Node       string
	Datacenter string
	Version    string
	// CopyOf is the other datacenter whose catalog the answer comes from; empty: it comes from that of Datacenter.
	CopyOf string `json:",omitempty"`
	Ready  bool   // the catalog is loaded
	Index  uint64 // of the catalog that the answer comes from, as this agent knows it
	Age    string // a Go duration: since that was last known to be current; "0s" on a leader
}

// DNSKey is a key for dynamic updates of the DNS zones and for copies of them.
type DNSKey struct {
	Name      string
	Algorithm string
	// Secret is in the answer to the request that made the key, and nowhere else.
	Secret []byte `json:",omitempty"`
	// Transfer allows to copy the zones.
	Transfer bool
	// Names are those that the key may write, relative to the domain. A * stands for one label or several, a network for its reverse names.
	Names []string
	// Lifetime is how long a record stays that the key does not write again, a Go duration; empty: until it is deleted.
	Lifetime string
	Records  int // that the key wrote

	CreateIndex, ModifyIndex uint64
}

// DNSRecord is a record that a dynamic update added.
type DNSRecord struct {
	Name    string // relative to the domain, which is @; reverse names end with a dot
	Type    string
	TTL     uint32
	Data    string // as zone files have it
	Key     string // that wrote it last
	Written time.Time
	Ends    *time.Time `json:",omitempty"` // when it is removed unless it is written again

	CreateIndex, ModifyIndex uint64
}

// DNSSEC is how the DNS zones are signed.
type DNSSEC struct {
	Signed bool
	// HoldDown is how long resolvers look at a new key before they trust it by themselves (RFC 5011), a Go duration.
	HoldDown string
	Keys     []DNSSECKey
	Zones    []DNSSECZone // none if they are not signed
	// AwaitsConfirmation says that a rollover goes on only after an operator has said that all resolvers trust the new key.
	AwaitsConfirmation bool
	// Restored says that the keys come from a snapshot that was restored. It may be older than the last rollover.
	Restored    bool
	ModifyIndex uint64
}

// DNSSECKey is a key of the zones, without what is secret.
type DNSSECKey struct {
	KeyTag  uint16 // of its anchor
	State   string // coming, active, leaving or revoked
	Since   time.Time
	Created time.Time
	Next    *time.Time // when it comes to its next state; null: not by time
}

// DNSSECZone is a zone with what resolvers are told to trust for it.
type DNSSECZone struct {
	Name    string // fully qualified
	Anchors []DNSSECAnchor
}

// DNSSECAnchor is the data of the DS and of the DNSKEY record of a key.
type DNSSECAnchor struct {
	KeyTag     uint16
	State      string
	DS, DNSKEY string
}
