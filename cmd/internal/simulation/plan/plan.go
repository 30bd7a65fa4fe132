package simulation

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
)

// plan is one run as data. Any step may be removed: a step that does not fit the state of the cluster is skipped.
type plan struct {
	setup
	steps []step
}

// setup is the configuration of a cluster. Servers are s1, s2 and so on, clients c1, c2, and the server of dc2 is r1.
type setup struct {
	Seed      uint64 // of the network, the clients and the checks
	Servers   int
	Clients   int
	Remote    bool `json:",omitempty"` // there is a second datacenter
	ACL       bool `json:",omitempty"` // with the default policy deny
	Open      bool `json:",omitempty"` // one more client, o1, has no acl block
	TLS       bool `json:",omitempty"` // on the server port, and DNS over TLS
	GossipKey bool `json:",omitempty"`
	Signing   bool `json:",omitempty"`
	Transfers bool `json:",omitempty"`
	Recursors bool `json:",omitempty"`
	ShortLog  bool `json:",omitempty"` // raft takes snapshots all the time
	// Guard is the guard of the service db.
	Guard model.Guard `json:",omitempty"`
	// Settings are by agent. Servers must agree about the zone, so they share the entry "servers".
	Settings map[string]model.Settings `json:",omitempty"`
}

// step is what a user, an operator or a fault does. The table actions lists the values of Do, and which fields they use.
type step struct {
	Do string
	// At and To name hosts, separated by commas. "leader", "follower", "followers", "servers", "clients" and "all" stand for hosts
	// of dc1.
	At string `json:",omitempty"`
	To string `json:",omitempty"`

	// Instance is SERVICE-SOURCE-CHECK, such as web-file-tcp. It is also the instance's ID.
	Instance string `json:",omitempty"`
	fields
	Name  string `json:",omitempty"`
	Value string `json:",omitempty"`
	Port  int    `json:",omitempty"`
	Size  int    `json:",omitempty"`
	Off   bool   `json:",omitempty"`

	Time duration `json:",omitempty"`
	Wait duration `json:",omitempty"` // before the next step, while answers are checked
}

// fields are the parts of a registration that an edit can change.
type fields struct {
	Address   string   `json:",omitempty"`
	Tags      []string `json:",omitempty"`
	AdminPort int      `json:",omitempty"`
	Zone      string   `json:",omitempty"`
	Priority  int      `json:",omitempty"`
	Weight    int      `json:",omitempty"`
	TTL       int      `json:",omitempty"`
	Notes     string   `json:",omitempty"`
	Meta      int      `json:",omitempty"` // the number of pairs, each of the largest size
	LongTag   int      `json:",omitempty"` // the length of one more tag
	LongNotes int      `json:",omitempty"`
	Revocable bool     `json:",omitempty"` // it has a token of its own
}

type duration time.Duration

func (d duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

func (d *duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	*d = duration(parsed)
	return err
}

func (s step) String() string { return jsonOf(s) }

// String returns the plan as a scenario file: the setup, then one step per line.
func (p plan) String() string {
	lines := []string{jsonOf(p.setup)}
	for _, s := range p.steps {
		lines = append(lines, s.String())
	}
	return strings.Join(lines, "\n") + "\n"
}

// parsePlan reads a scenario file. Lines that start with # are comments.
func parsePlan(text string) (p plan, err error) {
	for n, line := range strings.Split(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		in := json.NewDecoder(strings.NewReader(line))
		in.DisallowUnknownFields()
		if p.Servers == 0 {
			err = in.Decode(&p.setup)
		} else {
			var s step
			if err = in.Decode(&s); err == nil && actions[s.Do] == nil {
				err = fmt.Errorf("no step is called %q", s.Do)
			}
			p.steps = append(p.steps, s)
		}
		if err != nil {
			return p, fmt.Errorf("line %d: %w", n+1, err)
		}
	}
	return p, nil
}

// object is a JSON object of a request or a configuration file.
type object = map[string]any

func jsonOf[T any](v T) string {
	var text strings.Builder
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	if err := out.Encode(v); err != nil {
		panic(err) // all values are plain data
	}
	return strings.TrimSpace(text.String())
}
