package catalog

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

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
