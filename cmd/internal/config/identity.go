package config

import (
	"crypto/x509"
	"os"
	"slices"
	"strings"

	"muster/catalog"
	"muster/consensus/certs"
	"muster/consensus/enroll"
)

// An enrolled host cannot choose its domain, datacenter, role or name any more. Its certificate has the first three, and
// its token may write only its own node. With another domain, for example, the agent starts and looks well. But it
// expects another name in its servers' certificates, so it trusts none of them and answers from an ageing copy.
//
// So such a value is a mistake. It stops the start only if it is sure to cut the host off. Otherwise the agent warns,
// because hosts have run with such values and must start after an upgrade.

// checkIdentity reports the settings that contradict what this host has enrolled as.
func (b *builder) checkIdentity() {
	if !b.cfg.Enrolment.Renew || b.cfg.DevMode {
		return
	}

	b.checkEnrolledName()
	if own := ownCertificate(b.cfg.TLS.RPC.CertFile); own != nil {
		b.checkCertifiedNames(own)
	}
}

// ownCertificate returns the first certificate in a file, or nil. The agent reports a bad file when it loads it, and
// validate may run where the file is out of reach.
func ownCertificate(path string) *x509.Certificate {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}

	chain, err := certs.Parse(text)
	if err != nil {
		return nil
	}
	return chain[0]
}

// checkCertifiedNames compares the settings with the name ROLE.DATACENTER.DOMAIN in the host's certificate.
func (b *builder) checkCertifiedNames(own *x509.Certificate) {
	c := &b.cfg
	has := func(name string) bool {
		return slices.ContainsFunc(own.DNSNames, func(n string) bool { return catalog.EqualFold(n, name) })
	}
	fitsServer := has(certs.ServerName(c.Datacenter, c.DNS.Domain))
	fitsClient := has(certs.ClientName(c.Datacenter, c.DNS.Domain))
	if fitsServer || (fitsClient && !c.Server) { // a server may run as a client
		return
	}

	parts := strings.SplitN(own.Subject.CommonName, ".", 3)
	if len(parts) < 3 || (parts[0] != "server" && parts[0] != "client") {
		return // the operator has made this certificate, and its name says nothing
	}
	role := parts[0]
	datacenter := parts[1]
	domain := parts[2]

	// At step 1 of an enrolment in place, nobody verifies names yet. And with a CA of the operator's, the servers may have
	// certificates with two names, so that clients can move from one to the other.
	cutsOff := c.TLS.RPC.VerifyServerHostname && (c.Server || enroll.IsFromOwnCA(own))

	if !sameName(c.DNS.Domain, domain) {
		b.contradicts("domain", cutsOff, "this host has enrolled in the domain %q, and its certificate fits no other. "+
			"Keep that domain, and write \"alt_domain\": %q to answer in both", domain, c.DNS.Domain)
	}
	if !sameName(c.Datacenter, datacenter) {
		b.contradicts("datacenter", cutsOff, "this host has enrolled in the datacenter %q, and its certificate fits no other. "+
			"Write that name, or enroll the host anew with an invitation of %q", datacenter, c.Datacenter)
	}
	if c.Server && role == "client" {
		b.contradicts("server", cutsOff, "this host has enrolled as a client, and its certificate fits no server. "+
			"Write false, or enroll the host anew with an invitation from `muster invite create -role server`")
	}
}

// checkEnrolledName compares the node's name with the one in [EnrolmentFile]. The certificate has no node name.
func (b *builder) checkEnrolledName() {
	c := &b.cfg
	i := slices.IndexFunc(b.sources, (*source).isEnrolment)
	if i < 0 || b.lastSetter("node_name") == b.sources[i] {
		return
	}

	enrolled := b.sources[i].alone().cfg.NodeName
	if enrolled == "" || catalog.EqualFold(enrolled, c.NodeName) {
		return
	}

	// The leader registers a server's node. A client needs a token for that, which the operator may have given it.
	mode := c.ACL.Mode()
	enforced := mode.Enabled && mode.DefaultDeny && !mode.ReportOnly
	hasOwnToken := b.lastSetter("acl.tokens.agent") == b.sources[i] && !c.ACL.EnableTokenPersistence
	cutsOff := !c.Server && enforced && hasOwnToken

	b.contradicts("node_name", cutsOff, "this host has enrolled as %q, and its token fits no other name. "+
		"Write that name, or enroll the host again with -node %s on both `muster invite create` and `muster enroll`",
		enrolled, c.NodeName)
}

// contradicts reports a key where it was last set. The agent still starts unless the value cuts the host off.
func (b *builder) contradicts(key string, cutsOff bool, format string, args ...any) {
	if b.invalid(key) {
		return
	}

	p := b.problemAt(key, format, args...)
	p.Tolerated = !cutsOff
	b.problems = append(b.problems, p)
}

// sameName compares two DNS names.
func sameName(a, b string) bool {
	return catalog.EqualFold(strings.TrimSuffix(a, "."), strings.TrimSuffix(b, "."))
}
