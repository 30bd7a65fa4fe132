package catalog

import "strings"

// MaxObservers is how many agents may look at one check.
const MaxObservers = 15

// Probe returns what is needed to probe the check and no more, as agents other than the
// owner get to know it; see [Check.Definition].
func (d *CheckDefinition) Probe() *CheckDefinition {
	p := *d
	p.ID, p.Name, p.ServiceID, p.Notes = "", "", "", ""
	if len(p.Header) == 0 {
		p.Header = nil // as it comes back from the log
	}
	if len(p.DNSRecords) == 0 {
		p.DNSRecords = nil
	}
	if len(p.Args) == 0 {
		p.Args = nil
	}
	return &p
}

// ValidateObserved returns why agents other than the owner must not or cannot probe the check: it would
// have them run programs, read files, or look at what is their own.
func (d *CheckDefinition) ValidateObserved() Problems {
	var p Problems
	var can []string
	for _, k := range kindKeys {
		if k.remote {
			can = append(can, k.key)
		}
	}
	for _, k := range kindKeys {
		if k.set(d) && !k.remote {
			p.add(k.key, "other agents cannot probe a %s check; they can probe %s", k.kind, strings.Join(can, ", "))
		}
	}
	for _, t := range []struct{ key, target string }{{"tcp", d.TCP}, {"udp", d.UDP}, {"grpc", d.GRPC}, {"dns", d.DNS}} {
		if strings.HasPrefix(t.target, ":") {
			p.add(t.key, "%q has no host, so other agents would probe themselves; write host:port", t.target)
		}
	}
	for _, f := range []struct {
		key string
		set bool
	}{
		{"pid", d.Pid != 0}, {"pid_file", d.PidFile != ""},
		{"tls_ca_file", d.TLSCAFile != ""}, {"tls_cert_file", d.TLSCertFile != ""}, {"tls_key_file", d.TLSKeyFile != ""},
	} {
		if f.set {
			p.add(f.key, "cannot be used in a check that other agents probe")
		}
	}
	return p
}

func (d *CheckDefinition) validateObservers(p *Problems) {
	if d.Observers > MaxObservers {
		p.add("observers", "%d is more than the maximum, %d", d.Observers, MaxObservers)
	}
	if d.Observers > 1 {
		*p = append(*p, d.ValidateObserved()...)
	}
}
