package catalog

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"muster/catalog/acl"
)

// CheckDefinition is a check as written in a config file or sent to the agent's HTTP API. Exactly one key selects the
// probe; see [CheckDefinition.Kind].
type CheckDefinition struct {
	ID        string     `key:"id,check_id" json:",omitempty"` // empty: derived from the service's ID, or Name
	Name      string     `key:"name" json:",omitempty"`        // empty: derived from the service's name
	ServiceID string     `key:"service_id" json:",omitempty"`  // empty: a check of the node
	Notes     string     `key:"notes" json:",omitempty"`
	Token     acl.Secret `key:"token" json:"-"`           // registers it; empty: its service's token
	Status    Status     `key:"status" json:",omitempty"` // initial status; empty: critical

	HTTP             string              `key:"http" json:",omitempty"`   // URL
	Method           string              `key:"method" json:",omitempty"` // empty: GET
	Header           map[string][]string `key:"header" json:",omitempty"`
	Body             string              `key:"body" json:",omitempty"`
	FollowRedirects  *bool               `key:"follow_redirects" json:",omitempty"`  // nil: follow, unless ExpectStatus has a redirect code
	DisableRedirects bool                `key:"disable_redirects" json:",omitempty"` // Consul's key; overrides FollowRedirects
	ExpectStatus     string              `key:"expect_status" json:",omitempty"`     // see [ParseCodes]; empty: 2xx, and 429 is a warning
	ExpectBody       string              `key:"expect_body" json:",omitempty"`       // RE2; empty: any
	HTTP2            bool                `key:"http2" json:",omitempty"`             // require HTTP/2; without TLS, by prior knowledge

	TCP       string `key:"tcp" json:",omitempty"` // host:port
	TCPUseTLS bool   `key:"tcp_use_tls" json:",omitempty"`
	UDP       string `key:"udp" json:",omitempty"`    // host:port
	Send      string `key:"send" json:",omitempty"`   // tcp, udp; empty: nothing, or an empty datagram
	Expect    string `key:"expect" json:",omitempty"` // tcp, udp: RE2 that the reply must match; empty: expect no reply

	GRPC       string `key:"grpc" json:",omitempty"` // host:port, or host:port/service
	GRPCUseTLS bool   `key:"grpc_use_tls" json:",omitempty"`

	DNS        string   `key:"dns" json:",omitempty"`         // host:port of a name server
	DNSName    string   `key:"dns_name" json:",omitempty"`    // the name to query
	DNSType    string   `key:"dns_type" json:",omitempty"`    // empty: A; see [DNSTypes]
	DNSRcode   string   `key:"dns_rcode" json:",omitempty"`   // empty: NOERROR with records; see [DNSRcodes]
	DNSRecords []string `key:"dns_records" json:",omitempty"` // record data that the answer must contain

	ICMP      string `key:"icmp" json:",omitempty"`       // host
	OSService string `key:"os_service" json:",omitempty"` // systemd unit; without a suffix, a service

	File   string        `key:"file" json:",omitempty"`
	MaxAge time.Duration `key:"max_age" json:",omitempty"` // file; 0: any age

	TTL          time.Duration `key:"ttl" json:",omitempty"`
	Args         []string      `key:"args,script_args" json:",omitempty"`
	AliasNode    string        `key:"alias_node" json:",omitempty"`    // empty: this node
	AliasService string        `key:"alias_service" json:",omitempty"` // service id

	TLSServerName string `key:"tls_server_name" json:",omitempty"`
	TLSSkipVerify bool   `key:"tls_skip_verify" json:",omitempty"`
	TLSCAFile     string `key:"tls_ca_file" json:",omitempty"`   // empty: the system's CAs
	TLSCertFile   string `key:"tls_cert_file" json:",omitempty"` // client certificate; empty: none
	TLSKeyFile    string `key:"tls_key_file" json:",omitempty"`

	Hold    bool   `key:"hold" json:",omitempty"`     // tcp, http, grpc: hold a connection open, and probe immediately when it ends
	Pid     int    `key:"pid" json:",omitempty"`      // probe immediately when this process exits; 0: none
	PidFile string `key:"pid_file" json:",omitempty"` // like Pid, read from a file

	Interval      time.Duration `key:"interval" json:",omitempty"`
	Timeout       time.Duration `key:"timeout" json:",omitempty"`         // 0: the kind's default, at most Interval
	OutputMaxSize int           `key:"output_max_size" json:",omitempty"` // bytes; 0: MaxCheckOutput, which is also the maximum

	SuccessBeforePassing   int `key:"success_before_passing" json:",omitempty"`   // successes in a row; 0 and 1: the first
	FailuresBeforeWarning  int `key:"failures_before_warning" json:",omitempty"`  // failures in a row; 0: FailuresBeforeCritical
	FailuresBeforeCritical int `key:"failures_before_critical" json:",omitempty"` // failures in a row; 0 and 1: the first

	FlapLimit  int           `key:"flap_limit" json:",omitempty"`  // see [CheckDefinition.Flapping]; 0: off
	FlapWindow time.Duration `key:"flap_window" json:",omitempty"` // 0: by interval and thresholds

	// Observers is how many agents probe the check, including its owner. The majority decides the status; see
	// [CheckDefinition.ValidateObserved]. With 0 or 1 the owner probes alone, or one agent if the check has no owner.
	Observers int `key:"observers" json:",omitempty"`

	// Foreign is set for a check that only Consul can run.
	Foreign *ForeignCheck `key:"-" json:",omitempty"`

	// Told marks a check whose status comes from a container engine. No agent probes it.
	Told bool `key:"-" json:",omitempty"`

	// DeregisterCriticalServiceAfter removes the service once the check has been
	// critical this long. 0: never.
	DeregisterCriticalServiceAfter time.Duration `key:"deregister_critical_service_after" json:",omitempty"`
}

// InitialStatus returns the status before the first result. The default is critical.
func (d *CheckDefinition) InitialStatus() Status {
	if d.Status == "" {
		return Critical
	}
	return d.Status
}

// PreferHTTP drops the TCP target of a check that also has an HTTP target. Consul accepts such a check, and probes only
// by HTTP.
func (d *CheckDefinition) PreferHTTP() {
	if d.HTTP != "" {
		d.TCP = ""
	}
}

// ForeignCheck describes a kind of check that muster cannot run. Such a check is critical.
type ForeignCheck struct {
	Type string // Consul's name for the kind
	Why  string // shown as its output
}

// Kind names how a check is probed.
type Kind string

// The kinds of check.
const (
	KindHTTP      Kind = "http"
	KindTCP       Kind = "tcp"
	KindUDP       Kind = "udp"
	KindGRPC      Kind = "grpc"
	KindDNS       Kind = "dns"
	KindICMP      Kind = "icmp"
	KindScript    Kind = "script"
	KindOSService Kind = "os_service"
	KindFile      Kind = "file"
	KindTTL       Kind = "ttl"
	KindAlias     Kind = "alias"
	// KindForeign is a check that no agent can run; see [ForeignCheck].
	KindForeign Kind = "foreign"
	// KindContainer is a container's health check, which its engine runs.
	KindContainer Kind = "container"
	// KindNone is a check without a probe, such as maintenance. Only requests change it.
	KindNone Kind = ""
)

// kindKeys lists the keys that select a check's kind. A new kind needs a constant, a line here and a line in package
// probes.
var kindKeys = []struct {
	key    string
	kind   Kind
	set    func(*CheckDefinition) bool
	valid  func(*CheckDefinition) error // validates the key's value; may be nil
	remote bool                         // remote observers can probe it
}{
	{"http", KindHTTP, func(d *CheckDefinition) bool { return d.HTTP != "" }, validURL, true},
	{"tcp", KindTCP, func(d *CheckDefinition) bool { return d.TCP != "" }, func(d *CheckDefinition) error { return validHostPort(d.TCP) }, true},
	{"udp", KindUDP, func(d *CheckDefinition) bool { return d.UDP != "" }, func(d *CheckDefinition) error { return validHostPort(d.UDP) }, true},
	{"grpc", KindGRPC, func(d *CheckDefinition) bool { return d.GRPC != "" }, validGRPC, true},
	{"dns", KindDNS, func(d *CheckDefinition) bool { return d.DNS != "" }, func(d *CheckDefinition) error { return validHostPort(d.DNS) }, true},
	{"icmp", KindICMP, func(d *CheckDefinition) bool { return d.ICMP != "" }, validHost, true},
	{"ttl", KindTTL, func(d *CheckDefinition) bool { return d.TTL != 0 }, nil, false},
	{"args", KindScript, func(d *CheckDefinition) bool { return len(d.Args) > 0 }, nil, false},
	{"os_service", KindOSService, func(d *CheckDefinition) bool { return d.OSService != "" }, validUnit, false},
	{"file", KindFile, func(d *CheckDefinition) bool { return d.File != "" }, nil, false},
	{"alias_service", KindAlias, func(d *CheckDefinition) bool { return d.AliasService != "" }, nil, false},
	{"alias_node", KindAlias, func(d *CheckDefinition) bool { return d.AliasNode != "" }, nil, false},
}

// Kinds returns every kind that has a probe.
func Kinds() []Kind {
	var out []Kind
	for _, k := range kindKeys {
		out = append(out, k.kind)
	}
	return slices.Compact(out)
}

// Probing reports whether checks of this kind probe their target at an interval. TTL and alias checks, for example, do
// not.
func (k Kind) Probing() bool {
	return k != KindNone && k != KindTTL && k != KindAlias && k != KindForeign && k != KindContainer
}

// Kind returns the kind of a valid definition.
func (d *CheckDefinition) Kind() Kind {
	if d.Foreign != nil {
		return KindForeign
	}
	if d.Told {
		return KindContainer
	}
	for _, k := range kindKeys {
		if k.set(d) {
			return k.kind
		}
	}
	return KindNone
}

// Type returns the kind's name in the catalog. A foreign check keeps Consul's name.
func (d *CheckDefinition) Type() string {
	if d.Foreign != nil {
		return d.Foreign.Type
	}
	return string(d.Kind())
}

// validateKind validates the keys that describe the probe.
func (d *CheckDefinition) validateKind(p *Problems) {
	kind := d.Kind()
	if kind == KindForeign || kind == KindContainer {
		return
	}
	if kind == KindNone {
		var keys []string
		for _, k := range kindKeys {
			keys = append(keys, k.key)
		}
		p.add("", "does not say what to probe: set one of %s", strings.Join(keys, ", "))
		return
	}
	for _, k := range kindKeys {
		switch {
		case !k.set(d):
		case k.kind != kind:
			p.add(k.key, "a check can have only one kind, and this one is already %s", kind)
			return
		case k.valid != nil:
			if err := k.valid(d); err != nil {
				p.add(k.key, "%v", err)
			}
		}
	}
	if kind == KindDNS {
		d.validateQuestion(p)
	}
	d.validateUnusedKeys(p, kind)
	d.validateExpected(p)
	d.validateTLS(p)
	d.validatePid(p)
}

func validURL(d *CheckDefinition) error {
	if u, err := url.Parse(d.HTTP); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return Errorf(Invalid, "%q is not an http:// or https:// URL with a host", d.HTTP)
	}
	return nil
}

func validGRPC(d *CheckDefinition) error {
	at, _, _ := strings.Cut(d.GRPC, "/")
	return validHostPort(at)
}

func validHost(d *CheckDefinition) error {
	if _, err := netip.ParseAddr(d.ICMP); err != nil && ValidHostName(d.ICMP) != nil {
		return Errorf(Invalid, "%q is neither an IP address nor a host name", d.ICMP)
	}
	return nil
}

func validUnit(d *CheckDefinition) error {
	if strings.ContainsAny(d.OSService, "/ ") || HasControl(d.OSService) || len(d.OSService) > 255 {
		return Errorf(Invalid, "%q is not the name of a unit", d.OSService)
	}
	return nil
}
