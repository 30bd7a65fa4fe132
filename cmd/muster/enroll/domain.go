package enroll

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/cmd/internal/config"
)

func sameDomain(a, b string) bool {
	return catalog.EqualFold(strings.TrimSuffix(a, "."), strings.TrimSuffix(b, "."))
}

// keepEarlierNames gives a host that starts anew the names of its earlier cluster, unless a flag or a file changes them.
func (h *host) keepEarlierNames(c flags) {
	usual := config.DefaultConfig()
	if !c.IsSet("datacenter") && h.before.Datacenter == usual.Datacenter {
		h.before.Datacenter = cmp.Or(h.earlier.Datacenter, usual.Datacenter)
	}
	if !c.IsSet("domain") && h.before.DNS.Domain == usual.DNS.Domain {
		h.before.DNS.Domain = cmp.Or(h.earlier.Domain, usual.DNS.Domain)
	}
}

// checkDomainFlag refuses a -domain that would not take effect. It runs before init writes anything, because only the
// first run prints the invitations.
func (h *host) checkDomainFlag(c flags) error {
	domain := c.String("domain")
	if domain == "" {
		return nil
	}

	if _, done := h.done(); done && !c.IsSet("snapshot") && !sameDomain(domain, h.earlier.Domain) {
		return fmt.Errorf("this host has enrolled in the domain %q, and nothing was changed. A cluster keeps its domain: "+
			"to answer in %q too, set alt_domain on every host", h.earlier.Domain, domain)
	}

	withoutFlag := h.options
	withoutFlag.Flags = maps.Clone(h.options.Flags)
	delete(withoutFlag.Flags, "domain")
	files, err := config.Load(withoutFlag)
	if err != nil {
		return fmt.Errorf("the configuration cannot be used:\n%w", err)
	}

	if files.DNS.Domain != config.DefaultConfig().DNS.Domain && !sameDomain(domain, files.DNS.Domain) {
		return fmt.Errorf("a file in %s sets the domain %q: remove that key, or -domain", h.conf.Name(), files.DNS.Domain)
	}
	return nil
}

// checkRunningDomain refuses to enroll a running cluster with another domain than it has. Its names would change at the
// next restart of each agent.
func checkRunningDomain(self *api.AgentSelf, domain string) error {
	running, _ := self.DebugConfig["DNSDomain"].(string) // an agent may hide its settings
	if running == "" || sameDomain(running, domain) {
		return nil
	}
	return fmt.Errorf("the agent has the domain %[1]s, and a cluster that enrolls in place keeps its domain: use -domain %[1]s",
		strings.TrimSuffix(running, "."))
}
