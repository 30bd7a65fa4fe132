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

	// RaftContact returns when raft last heard from the other servers. It may be nil.
	Contact func() RaftContact
	// Resolve looks up a host name. Nil means the system's resolver.
	Resolve   func(ctx context.Context, host string) ([]netip.Addr, error)
	Transport Transport           // nil means sockets on Bind; the pool owns it once New succeeds
	Logger    *slog.Logger        // may be nil
	Metrics   *metrics.GossipPool // may be nil
}

// check applies defaults and validates the config. Keys are checked later, after the keyring file is read.
func (c *Config) check() error {
	if err := checkName("name", c.Name); err != nil {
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
