// Package plan describes a run of the generated cluster test as data. It draws plans, shortens them, and reads and writes
// them as text.
package plan

import (
	"encoding/json"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
)

// Plan is one run. Any step may be removed: a step that does not fit the state of the cluster is skipped.
type Plan struct {
	Setup
	Steps []Step
}

// Setup is the configuration of a cluster. Servers are s1, s2 and so on, clients c1, c2, and the server of dc2 is r1.
type Setup struct {
	Seed    uint64 // of the network, the workload and the checks
	Servers int
	Clients int
	// Unnumbered is how many of the first servers have no bootstrap_expect. Servers that are added later then lack it too.
	Unnumbered int `json:",omitempty"`
	// JoinByName means that retry_join has one DNS name for all servers. It excludes Enrolled.
	JoinByName bool `json:",omitempty"`
	// Enrolled means that init and enroll set the hosts up. It needs ACL and GossipKey, and excludes Open and TLS.
	Enrolled  bool `json:",omitempty"`
	Remote    bool `json:",omitempty"` // there is a second datacenter
	ACL       bool `json:",omitempty"` // with the default policy deny
	Open      bool `json:",omitempty"` // one more client, o1, has no acl block
	TLS       bool `json:",omitempty"` // certificates by hand, on the server port and for DNS over TLS
	GossipKey bool `json:",omitempty"`
	Signing   bool `json:",omitempty"`
	Transfers bool `json:",omitempty"`
	Recursors bool `json:",omitempty"`
	ShortLog  bool `json:",omitempty"` // raft takes snapshots all the time
	// Permissions are by client. One without an entry has the acl block of the servers.
	Permissions map[string]Permissions `json:",omitempty"`
	// Kubernetes means that two agents copy a cluster; see [Setup.Copiers].
	Kubernetes bool `json:",omitempty"`
	// Guard is that of [model.GuardedService].
	Guard model.Guard `json:",omitempty"`
	// Settings are by agent. Servers must agree about the zone, so they share the entry "servers".
	Settings map[string]model.Settings `json:",omitempty"`
}

// Copiers returns the hosts that copy Kubernetes.
func (s Setup) Copiers() []string {
	switch {
	case !s.Kubernetes:
		return nil
	case s.Clients == 1:
		return []string{"c1", "s1"}
	}
	return []string{"c1", "c2"}
}

// Step is what a user, an operator or a fault does. The test's table of actions lists the values of Do, and which fields they
// use.
type Step struct {
	Do string
	// At and To name hosts, separated by commas. "leader", "follower", "followers", "servers" and "clients" stand for hosts
	// of dc1, and "all" for every host.
	At string `json:",omitempty"`
	To string `json:",omitempty"`

	// Instance is SERVICE-SOURCE-CHECK, such as web-file-tcp. It is also the instance's ID.
	Instance string `json:",omitempty"`
	Fields
	Name  string `json:",omitempty"`
	Value string `json:",omitempty"`
	Port  int    `json:",omitempty"`
	Size  int    `json:",omitempty"`
	Off   bool   `json:",omitempty"`

	Settings model.Settings `json:",omitzero"`
	Query    *model.Query   `json:",omitempty"`
	Rights   model.Rights   `json:",omitempty"`

	// Patient lets the step wait until the cluster has got over the last restart. The checks are strictest then.
	Patient bool `json:",omitempty"`

	Time Duration `json:",omitempty"`
	Wait Duration `json:",omitempty"` // before the next step, while answers are checked
}

// Fields are the parts of a registration that an edit can change.
type Fields struct {
	Service       string   `json:",omitempty"` // empty: the one in its ID
	PortShift     int      `json:",omitempty"` // added to its port; its check stays the same
	Unchecked     bool     `json:",omitempty"` // it lacks the check of its ID; only at an agent
	Version       int      `json:",omitempty"` // in its meta
	WANPort       int      `json:",omitempty"` // of a tagged address
	Address       string   `json:",omitempty"`
	NodeAddress   string   `json:",omitempty"` // of an external instance's node
	Tags          []string `json:",omitempty"`
	TagRules      bool     `json:",omitempty"` // only at an agent
	SinglePrimary bool     `json:",omitempty"` // in the rule of its exclusive tag; only the step succession sets it
	LockOf        string   `json:",omitempty"` // the host whose lock a rule follows; empty: its own
	AdminPort     int      `json:",omitempty"`
	Zone          string   `json:",omitempty"`
	Priority      int      `json:",omitempty"`
	Weight        int      `json:",omitempty"`
	TTL           int      `json:",omitempty"`
	Notes         string   `json:",omitempty"`
	Meta          int      `json:",omitempty"` // the number of pairs, each of the largest size
	LongTag       int      `json:",omitempty"` // the length of one more tag
	LongNotes     int      `json:",omitempty"`
	Revocable     bool     `json:",omitempty"` // it has a token of its own
}

// RareService gets its instances only from other services, so it often gains its first and loses its last.
const RareService = "api"

// ServiceNames are all that an instance can have.
var ServiceNames = append([]string{RareService}, Services...)

// The names that steps use.
var (
	Services = []string{"web", model.GuardedService}
	Sources  = []string{"file", "agent", "catalog", "txn"}
	// A slow check is a TCP check with a long interval. A fast one is an HTTP check without an interval.
	Checks  = []string{"none", "ttl", "tcp", "http", "slow", "fast"}
	Tags    = []string{"v1", "v2", model.PrimaryTag, model.LeaderTag}
	Pods    = []string{"p1", "p2", "p3"}
	Queries = []string{"p", "q"}
	Readers = []string{"ann", "bob"} // the first has its rights by a policy, and the second by a role
)

// IsExternal reports whether a source registers instances on nodes without an agent.
func IsExternal(source string) bool { return source == "catalog" || source == "txn" }

// MaxValue is the size of the largest value of a key.
const MaxValue = 512 << 10

// Duration is written as text, such as "1.5s".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	*d = Duration(parsed)
	return err
}

func line[T Setup | Step](v T) string {
	text, _ := json.Marshal(v) // plain data always encodes
	return string(text)
}

func (s Step) String() string { return line(s) }

// String returns the plan as a scenario file: the setup, then one step per line.
func (p Plan) String() string {
	lines := []string{line(p.Setup)}
	for _, s := range p.Steps {
		lines = append(lines, s.String())
	}
	return strings.Join(lines, "\n") + "\n"
}
