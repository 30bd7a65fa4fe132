package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"time"
	"unicode"

	"github.com/hashicorp/memberlist"

	"muster/catalog/pkg/owndelay"
	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
	"muster/metrics"
)

// Protocol is the version of the protocol between agents.
const Protocol = 1

// Transport carries packets and streams. Tests wrap the result of Listen to cut or delay traffic.
type Transport = memberlist.Transport

// Packet is what a Transport's PacketCh delivers.
type Packet = memberlist.Packet

// Config says who this agent is and where it gossips.
type Config struct {
	WAN        bool   // selects the pool of the servers of all datacenters
	Name       string // node name, without the datacenter
	ID         string // node ID
	Datacenter string
	Server     bool // must be true in the WAN pool
	RPCPort    uint16
	Build      string
	Level      int               // newest catalog level that this agent supports
	Expect     int               // bootstrap_expect; 0 if not set
	Tags       map[string]string // initial tags; see SetTags

	Bind      netip.AddrPort // port 0 picks a free port
	Advertise netip.AddrPort // the address defaults to Bind's, the port to the bound one
	Dev       bool           // allows a public address without a key
	// FormerAddr is an address that this agent has certainly given up. It leaves from there without waiting until the
	// others have found it dead. Zero means none.
	FormerAddr netip.Addr

	// NoCoordinates stops this agent from computing and sharing a network coordinate.
	NoCoordinates bool

	Dir              string        // for members.json and keyring.json; "" saves nothing
	Keys             [][]byte      // 16, 24 or 32 bytes each; the first encrypts; nil means plaintext
	AcceptPlain      bool          // accept plaintext although there are keys
	SendPlain        bool          // send plaintext although there are keys; needs AcceptPlain
	KeepKeys         bool          // save the keys in Dir; once the file exists, it overrides Keys
	RejoinAfterLeave bool          // contact saved members at startup even after a Leave
	ReconnectTimeout time.Duration // how long a failed member is retried before it is forgotten; 0 means 72 h
	LeftTimeout      time.Duration // how long a member that left is kept; 0 means 24 h
	Timing           Timing

	// RetryJoin says that this agent has addresses for [Pool.JoinForever], and Enrolled that it has got its cluster from
	// init or enroll. Both decide which strangers it may meet; see addressee.go.
	RetryJoin, Enrolled bool

	// HasRaftState reports whether this server belongs to a cluster, or once did. It is nil on clients.
	HasRaftState func() bool

	// HasLeader reports whether this agent's cluster has a leader. [Pool.JoinForever] may then end if it finds only this
	// agent. It may be nil.
	HasLeader func() bool

	// Resolve looks up a host name. Nil means the system's resolver.
	Resolve   func(ctx context.Context, host string) ([]netip.Addr, error)
	Network   sockets.Network     // nil means the host's
	Transport Transport           // nil means sockets on Bind; the pool owns it once New succeeds
	Logger    *slog.Logger        // may be nil
	Metrics   *metrics.GossipPool // may be nil

	// OwnDelay tells a slow network from a starved agent. It may be nil.
	OwnDelay *owndelay.Meter
	// Beat is restarted together with memberlist's tickers, which cannot be moved. It may be nil.
	Beat *wait.Beat
}

// check applies defaults and validates the config. Keys are checked later, after the keyring file is read.
func (c *Config) check() error {
	if err := ValidName(c.Name); err != nil {
		return err
	}
	if err := checkName("datacenter", c.Datacenter); err != nil {
		return err
	}
	if err := checkName("id", c.ID); err != nil {
		return err
	}
	if c.WAN {
		if !c.Server {
			return errors.New("only servers may be in the WAN pool")
		}
		c.Name += "." + c.Datacenter
	}
	if c.Server && c.RPCPort == 0 {
		return errors.New("a server needs a server port")
	}
	if !c.Bind.IsValid() {
		return errors.New("the bind address is not set")
	}
	if !c.Advertise.Addr().IsValid() {
		c.Advertise = netip.AddrPortFrom(c.Bind.Addr(), c.Advertise.Port())
	}
	if a := c.Advertise.Addr(); a.IsUnspecified() || a.IsMulticast() {
		return fmt.Errorf("%s is not an address that others can reach: an address to advertise is needed", a)
	}
	if c.SendPlain && !c.AcceptPlain {
		return errSendPlainOnly
	}
	c.defaults()
	if c.Timing.ProbeTimeout >= c.Timing.ProbeInterval {
		return fmt.Errorf("the probe timeout, %s, must be shorter than the interval, %s", c.Timing.ProbeTimeout, c.Timing.ProbeInterval)
	}
	return nil
}

func (c *Config) defaults() {
	c.ReconnectTimeout = cmp.Or(c.ReconnectTimeout, 72*time.Hour)
	c.LeftTimeout = cmp.Or(c.LeftTimeout, 24*time.Hour)
	if c.WAN {
		c.Timing = c.Timing.withDefaults(WANTiming())
	} else {
		c.Timing = c.Timing.withDefaults(LANTiming())
	}
	if c.Resolve == nil {
		c.Resolve = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// checkExposure refuses unencrypted gossip on a public address.
func (c *Config) checkExposure(e Encryption) error {
	if e == EncryptionRequired || c.Dev {
		return nil
	}
	needs := "a key (encrypt)"
	if e != EncryptionOff {
		needs = "encrypt_verify_incoming and encrypt_verify_outgoing to be true"
	}
	for _, a := range []netip.Addr{c.Bind.Addr(), c.Advertise.Addr()} {
		if !a.IsUnspecified() && !isPrivate(a) { // the config package checks wildcards, because it knows the host's addresses
			return fmt.Errorf("gossip on the public address %s needs %s", a, needs)
		}
	}
	return nil
}

// sharedSpace is the range for carrier-grade NAT (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// isPrivate reports whether an address is not routed on the internet.
func isPrivate(a netip.Addr) bool {
	a = a.Unmap()
	return a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || sharedSpace.Contains(a)
}

// maxName is the length limit of names and IDs, in bytes.
const maxName = 128

// ValidName returns why no member can have a node name, or nil.
func ValidName(name string) error { return checkName("name", name) }

func checkName(what, s string) error { return checkText(what, s, maxName) }

func checkText(what, s string, limit int) error {
	odd := func(r rune) bool {
		return !unicode.IsGraphic(r) || unicode.IsSpace(r) || r == '/' || r == unicode.ReplacementChar
	}
	switch {
	case s == "":
		return fmt.Errorf("the %s is not set", what)
	case len(s) > limit:
		return fmt.Errorf("the %s is longer than %d bytes", what, limit)
	case strings.ContainsFunc(s, odd):
		return fmt.Errorf("the %s %q contains a space, a slash or an unprintable character", what, s)
	}
	return nil
}

// Timing sets how often members probe and gossip. A zero field takes its value from LANTiming or WANTiming. All members
// of a pool should use the same values. DESIGN.md explains the defaults.
type Timing struct {
	ProbeInterval  time.Duration `key:"probe_interval" least:"1ms"`  // between probes; each probes one member
	ProbeTimeout   time.Duration `key:"probe_timeout" least:"1ms"`   // for a direct ack, before indirect probes start; above 2/5 of ProbeInterval their nacks come too late
	SuspicionMult  int           `key:"suspicion_mult" least:"1"`    // a suspect can refute for ProbeInterval times this, times log10(members) above ten members
	GossipInterval time.Duration `key:"gossip_interval" least:"1ms"` // between rounds of gossip
	GossipNodes    int           `key:"gossip_nodes" least:"1"`      // members that each round is sent to
	RetransmitMult int           `key:"retransmit_mult" least:"1"`   // a broadcast is sent this many times log10(members)
	SyncInterval   time.Duration // between full state exchanges with a random member
	StreamTimeout  time.Duration // for a TCP connect, and for one exchange
	MaxStrain      int           // an agent that falls behind probes up to this many times slower
}

// LANTiming returns the default timing within a datacenter.
func LANTiming() Timing {
	return Timing{
		ProbeInterval: time.Second, ProbeTimeout: 400 * time.Millisecond, SuspicionMult: 4,
		GossipInterval: 200 * time.Millisecond, GossipNodes: 3, RetransmitMult: 6,
		SyncInterval: 15 * time.Second, StreamTimeout: 5 * time.Second, MaxStrain: 8,
	}
}

// WANTiming returns the default timing between datacenters.
func WANTiming() Timing {
	return Timing{
		ProbeInterval: 2 * time.Second, ProbeTimeout: 800 * time.Millisecond, SuspicionMult: 6,
		GossipInterval: 250 * time.Millisecond, GossipNodes: 4, RetransmitMult: 8,
		SyncInterval: 60 * time.Second, StreamTimeout: 10 * time.Second, MaxStrain: 8,
	}
}

// withDefaults fills zero fields from d.
func (t Timing) withDefaults(d Timing) Timing {
	return Timing{
		ProbeInterval: cmp.Or(t.ProbeInterval, d.ProbeInterval), ProbeTimeout: cmp.Or(t.ProbeTimeout, d.ProbeTimeout),
		SuspicionMult: cmp.Or(t.SuspicionMult, d.SuspicionMult), GossipInterval: cmp.Or(t.GossipInterval, d.GossipInterval),
		GossipNodes: cmp.Or(t.GossipNodes, d.GossipNodes), RetransmitMult: cmp.Or(t.RetransmitMult, d.RetransmitMult),
		SyncInterval: cmp.Or(t.SyncInterval, d.SyncInterval), StreamTimeout: cmp.Or(t.StreamTimeout, d.StreamTimeout),
		MaxStrain: cmp.Or(t.MaxStrain, d.MaxStrain),
	}
}

// apply copies the timing into memberlist's configuration.
func (t Timing) apply(c *memberlist.Config) {
	c.ProbeInterval, c.ProbeTimeout = t.ProbeInterval, t.ProbeTimeout
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = t.SuspicionMult, 6
	c.IndirectChecks = 3
	c.GossipInterval, c.GossipNodes, c.RetransmitMult = t.GossipInterval, t.GossipNodes, t.RetransmitMult
	c.GossipToTheDeadTime = 30 * time.Second
	c.PushPullInterval, c.TCPTimeout = t.SyncInterval, t.StreamTimeout
	c.AwarenessMaxMultiplier = t.MaxStrain
}
