package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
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
	b.problem(key, "probe_timeout, %v, is not under probe_interval, %v: set both, with a shorter timeout than interval",
		t.ProbeTimeout, t.ProbeInterval)
}

// join builds the join lists. start_join is treated like retry_join, because a single attempt would fail on agents that
// start before the others.
func (b *builder) join() {
	g, o := &b.cfg.Gossip, b.extra
	b.needsWAN("retry_join_wan", g.WAN.Join)
	b.needsWAN("start_join_wan", o.StartJoinWAN)
	lan, wan := b.cfg.Ports.SerfLAN, b.cfg.Ports.SerfWAN
	g.LAN.Join = append(b.joinAddrs("retry_join", g.LAN.Join, lan), b.joinAddrs("start_join", o.StartJoin, lan)...)
	g.WAN.Join = append(b.joinAddrs("retry_join_wan", g.WAN.Join, wan), b.joinAddrs("start_join_wan", o.StartJoinWAN, wan)...)
}

// needsWAN refuses WAN join addresses while the WAN port is off.
func (b *builder) needsWAN(key string, list []string) {
	if len(list) > 0 && b.cfg.Ports.SerfWAN < 0 {
		b.problem(key, "other datacenters cannot be joined: ports.serf_wan is off")
	}
}

// joinAddrs validates and expands a join list. port is the pool's port. A template may expand to any number of hosts.
func (b *builder) joinAddrs(key string, list []string, port int) []string {
	var out []string
	for i, text := range list {
		at := fmt.Sprintf("%s[%d]", key, i)
		if IsDiscovery(text) {
			b.discovery(at, text)
			out = append(out, text)
			continue
		}
		expanded, known := b.expand(at, text)
		if !known {
			continue
		}
		hosts := strings.Fields(expanded)
		if expanded == text {
			hosts = []string{text}
		}
		for _, host := range hosts {
			host = b.unbracket(at, host)
			if !validPeer(host) {
				b.problem(at, "%q is neither a host nor host:port%s", host, bracketHint("; write ", host))
				continue
			}
			b.hintPort(at, host, strconv.Itoa(port), "8300", "8301", "8302")
			out = append(out, host)
		}
	}
	return out
}

// hintPort warns about an IPv6 address whose last group looks like one of ports.
func (b *builder) hintPort(key, text string, ports ...string) {
	if last := text[strings.LastIndexByte(text, ':')+1:]; slices.Contains(ports, last) && bracketHint("", text) != "" {
		b.warn(b.problemAt(key, "%s is an address without a port; if %s is its port,%s", text, last, bracketHint(" write ", text)).Error())
	}
}

// bracketHint returns prefix and the bracketed form of text if text could be an IPv6 address followed by a port.
// Otherwise it returns "".
func bracketHint(prefix, text string) string {
	i := strings.LastIndexByte(text, ':')
	if i < 0 {
		return ""
	}
	a, err := netip.ParseAddr(text[:i])
	if _, portErr := strconv.ParseUint(text[i+1:], 10, 16); err != nil || portErr != nil || !a.Is6() {
		return ""
	}
	return prefix + strconv.Quote("["+text[:i]+"]"+text[i:])
}

// validPeer reports whether text is an IP address or host name, with or without a port.
func validPeer(text string) bool {
	host, port, err := net.SplitHostPort(text)
	if err == nil {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return false
		}
	} else {
		host = text
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return true
	}
	return catalog.ValidHostName(strings.TrimSuffix(host, ".")) == nil
}

// clouds are the providers that muster-discover supports.
var clouds = []string{
	"aliyun", "aws", "azure", "digitalocean", "gce", "linode", "mdns", "os", "packet", "scaleway", "softlayer", "srv",
	"tencentcloud", "triton", "vsphere",
}

// IsDiscovery reports whether a retry_join entry is a cloud auto-join query, such as "provider=aws tag_key=...".
func IsDiscovery(text string) bool { return strings.Contains(text, "provider=") }

// discovery validates the provider name of an auto-join query. The provider validates the other fields.
func (b *builder) discovery(at, text string) {
	for _, field := range strings.Fields(text) {
		name, ok := strings.CutPrefix(field, "provider=")
		switch name = strings.Trim(name, `"'`); {
		case !ok:
		case name == "k8s":
			b.problem(at, "Kubernetes is not supported; use the DNS name of a headless service, which has the addresses of all its pods")
		case !slices.Contains(clouds, name):
			b.problem(at, "provider %q is not one of %s", name, strings.Join(clouds, ", "))
		}
	}
}

// secretField matches the fields of an auto-join query that hold credentials. tag_key is not one of them.
var secretField = regexp.MustCompile(`(?i)\b((?:\w*(?:secret|password|token|credential)\w*|\w*(?:access|api|account|auth)_?key\w*)=)("[^"]*"|'[^']*'|\S+)`)

// RedactJoin returns a retry_join entry without credentials, for logs and API responses.
func RedactJoin(text string) string {
	if !IsDiscovery(text) {
		return text
	}
	return secretField.ReplaceAllString(text, "${1}(hidden)")
}
