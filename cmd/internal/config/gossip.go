package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"muster/consensus/gossip"
)

// Gossip configures membership and failure detection.
type Gossip struct {
	Key                Secret `key:"encrypt"`                 // 16, 24 or 32 bytes; nil turns encryption off
	VerifyIncoming     bool   `key:"encrypt_verify_incoming"` // with a key, refuse plaintext
	VerifyOutgoing     bool   `key:"encrypt_verify_outgoing"` // with a key, send no plaintext; VerifyIncoming requires it
	DisableKeyringFile bool   `key:"disable_keyring_file"`    // do not store keys in the data directory
	RejoinAfterLeave   bool   `key:"rejoin_after_leave"`      // rejoin known agents even after a leave
	DisableCoordinates bool   `key:"disable_coordinates"`     // neither compute nor publish network coordinates

	LAN Pool `key:"*"`     // all agents of this datacenter
	WAN Pool `key:"*_wan"` // the servers of all datacenters; unused on clients
}

// Pool holds the settings of one gossip pool.
type Pool struct {
	Join          []string      `key:"retry_join"`                   // host, host:port or [ip]:port; the default port is the pool's own
	RetryInterval time.Duration `key:"retry_interval" least:"100ms"` // between attempts, until one of Join answers
	RetryMax      int           `key:"retry_max" least:"0"`          // attempts before the agent exits; 0 means no limit
	// ReconnectTimeout is how long a failed member is retried before it is removed. The minimum is Consul's, and keeps
	// members through an overnight outage.
	ReconnectTimeout time.Duration `key:"reconnect_timeout" least:"8h0m0s"`
	Timing           gossip.Timing // with all fields set
}

func defaultGossip() Gossip {
	return Gossip{
		VerifyIncoming: true, VerifyOutgoing: true,
		LAN: Pool{RetryInterval: 2 * time.Second, ReconnectTimeout: 72 * time.Hour, Timing: gossip.LANTiming()},
		WAN: Pool{RetryInterval: 10 * time.Second, ReconnectTimeout: 72 * time.Hour, Timing: gossip.WANTiming()},
	}
}

func (b *builder) gossip() {
	g := &b.cfg.Gossip
	if !g.VerifyOutgoing && g.VerifyIncoming && !b.invalid("encrypt_verify_incoming") {
		b.problem("encrypt_verify_outgoing", "false needs encrypt_verify_incoming: false, too: agents that send plain text must accept it from each other")
	}
	b.completeLANTiming(&g.LAN.Timing)
	b.timing("gossip_lan.", &g.LAN.Timing)
	b.timing("gossip_wan.", &g.WAN.Timing)
}

// readKey parses the gossip key. Error messages must not contain any part of it, even if it is invalid.
func readKey(_ *builder, _ string, to any, text string) error {
	if text == "" {
		return nil
	}
	key, err := base64.StdEncoding.DecodeString(text)
	switch {
	case err != nil:
		return errors.New("is not base64, as `muster keygen` prints it")
	case len(key) != 16 && len(key) != 24 && len(key) != 32:
		return fmt.Errorf("has %d bytes; a key has 16, 24 or 32, and `muster keygen` makes one", len(key))
	}
	*to.(*Secret) = key
	return nil
}

func (b *builder) timing(table string, t *gossip.Timing) {
	if t.ProbeTimeout < t.ProbeInterval {
		return
	}
	key := table + "probe_timeout"
	if !b.given(key) {
		key = table + "probe_interval"
	}
	b.problem(key, "probe_timeout, %v, is not under probe_interval, %v", t.ProbeTimeout, t.ProbeInterval)
}

// completeLANTiming handles files that set only one of probe_interval and probe_timeout, to a value that suited the
// other's default in an earlier release. It derives the other one at the recommended ratio of 5:2.
func (b *builder) completeLANTiming(t *gossip.Timing) {
	const (
		interval, timeout      = "gossip_lan.probe_interval", "gossip_lan.probe_timeout"
		shortestDefaultTimeout = 40 * time.Millisecond // release 46c727c
		longestDefaultInterval = 2 * time.Second       // release dd41eac
	)
	switch {
	case t.ProbeTimeout < t.ProbeInterval:
	case !b.given(timeout) && t.ProbeInterval > shortestDefaultTimeout:
		t.ProbeTimeout = t.ProbeInterval * 2 / 5
		b.warn(b.problemAt(interval, "is too short for the default of %s, so that is %v", timeout, t.ProbeTimeout).Error())
	case !b.given(interval) && t.ProbeTimeout < longestDefaultInterval:
		t.ProbeInterval = t.ProbeTimeout * 5 / 2
		b.warn(b.problemAt(timeout, "is too long for the default of %s, so that is %v", interval, t.ProbeInterval).Error())
	}
}
