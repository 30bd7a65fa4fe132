package config

import (
	"errors"
	"fmt"
	"strings"

	"muster/catalog"
)

// checkPaths reports each check outside a service that follows it, while its service has no address or port for it.
// A service that the files lack may come over HTTP, so the agent's store judges its checks. One that the store will not
// run gets a warning.
func (b *builder) checkPaths() {
	services := map[string]catalog.ServiceDefinition{}
	for _, s := range b.sources {
		for _, p := range s.services() {
			if !s.invalid(p.at) {
				services[p.def.Normalize().ID] = p.def
			}
		}
	}

	for _, s := range b.sources {
		for _, p := range s.checks() {
			service, known := services[p.def.ServiceID]
			switch {
			case p.def.ServiceID == "":
			case known:
				b.definition(s, p.at, !s.invalid(p.at), service.ValidateCheck(&p.def))
				b.checkSecretsHost(s, p.at, &service, &p.def)
			case needsServiceInFile(&p.def):
				b.warn(s.pos.Problem(p.at+"."+p.def.Type(), whyServiceIsNeeded(&p.def)).Error())
			}
		}
	}
}

// needsServiceInFile reports whether the agent's store refuses to run a file's check unless a file defines its service too.
func needsServiceInFile(c *catalog.CheckDefinition) bool {
	return c.ServiceID != "" && c.FollowsService() && c.SendsSecret()
}

func whyServiceIsNeeded(c *catalog.CheckDefinition) string {
	if c.HasOnlyPath() {
		return fmt.Sprintf("the check has only a path and may send a secret, so it is critical unless a file "+
			"defines service %q; define it in one, or write a whole URL", c.ServiceID)
	}
	return fmt.Sprintf("the check may send a secret, so it is critical unless a file defines service %q; "+
		"define it in one", c.ServiceID)
}

// StrandedChecks returns an error that names each check which the agent would keep critical, because no file defines
// its service. It returns nil if there is none.
func (c *Config) StrandedChecks() error {
	inFiles := map[string]bool{}
	for _, service := range c.Services {
		inFiles[service.Normalize().ID] = true
	}

	var stranded []error
	for _, check := range c.Checks {
		if needsServiceInFile(&check) && !inFiles[check.ServiceID] {
			stranded = append(stranded, fmt.Errorf("check %q: %s", check.Normalize().ID, whyServiceIsNeeded(&check)))
		}
	}
	return errors.Join(stranded...)
}

// checkSecretsHost refuses a check that would follow its service to a name that muster answers itself. Whoever may
// register db.node.consul could give it an address of their own, and would get the password. A certificate prevents that.
func (b *builder) checkSecretsHost(s *source, at string, service *catalog.ServiceDefinition, c *catalog.CheckDefinition) {
	if !c.FollowsService() || !c.SendsSecret() || c.VerifiesTLS() || !b.isInOwnDomain(service.OwnHost()) {
		return
	}

	why := fmt.Sprintf("the check may send a secret to %q, and a registration can change what that name means; "+
		"give the service an IP address, or let the check verify TLS", service.OwnHost())
	problem := s.pos.Problem(at+"."+c.Type(), why)

	if c.HasOnlyPath() { // it runs, as a whole URL with that name would
		b.warn(problem.Error())
		return
	}
	b.problems = append(b.problems, problem)
}

func (b *builder) isInOwnDomain(host string) bool {
	dotted := func(name string) string { return "." + strings.ToLower(strings.Trim(name, ".")) }

	for _, domain := range []string{b.cfg.DNS.Domain, b.cfg.DNS.AltDomain} {
		if domain != "" && strings.HasSuffix(dotted(host), dotted(domain)) {
			return true
		}
	}
	return false
}
