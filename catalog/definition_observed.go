package catalog

import "strings"

// MaxObservers is the most agents that may probe one check.
const MaxObservers = 15

// Probe returns only the fields that remote observers need; see [Check.Definition].
func (d *CheckDefinition) Probe() *CheckDefinition {
	p := *d
	p.ID, p.Name, p.ServiceID, p.Notes = "", "", "", ""
	if len(p.Header) == 0 {
		p.Header = nil // matches the form that the log returns
	}
	if len(p.DNSRecords) == 0 {
		p.DNSRecords = nil
	}
	if len(p.Args) == 0 {
		p.Args = nil
	}
	return &p
}

// ValidateObserved returns the reasons why remote observers must not probe the check: they would run programs, read
// files or probe themselves.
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
