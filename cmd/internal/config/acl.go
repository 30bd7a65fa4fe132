package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"muster/catalog/acl"
)

// acl decides whether ACLs are on. It flags a deny policy without acl.enabled, which would leave the agent open.
func (b *builder) acl() {
	c := &b.cfg.ACL
	configured := b.given("acl.enabled")
	if !configured && b.extra.ACLDatacenter != "" {
		c.Enabled = true
	}
	c.PrimaryDatacenter = cmp.Or(c.PrimaryDatacenter, b.extra.ACLDatacenter)
	if c.Enabled && c.Secondary(b.cfg.Datacenter) && b.cfg.Server && c.Tokens.Replication == "" {
		b.warn(fmt.Sprintf("primary_datacenter: a new datacenter copies tokens, policies and roles from %q only with acl.tokens.replication. "+
			"`muster acl replication` shows whether this one does", c.PrimaryDatacenter))
	}
	if defaults := acl.DefaultConfig(); !c.Enabled { // with ACLs on, an empty policy is an error and never means "allow"
		c.DefaultPolicy, c.DownPolicy = cmp.Or(c.DefaultPolicy, defaults.DefaultPolicy), cmp.Or(c.DownPolicy, defaults.DownPolicy)
	}
	if b.cfg.Enrolment.Renew && !b.given("acl.enable_token_persistence") && b.cfg.adopts() {
		c.EnableTokenPersistence = true // muster enroll writes the acl block, and cannot know that Consul's agent saved tokens
	}
	if err := c.Validate(); err != nil {
		key, message, _ := strings.Cut(err.Error(), ": ")
		b.problem(key, "%s", message)
		return
	}
	switch {
	case c.Enabled && c.ReportOnly:
		b.warn("acl.report_only: only changes of ACLs are refused; the log and muster_acl_refusals_total show what else would be")
	case !c.Enabled && c.DefaultPolicy == "deny" && !configured:
		p := b.problemAt("acl.default_policy", `"deny" has no effect while ACLs are off: set acl.enabled to true, or to false if that is what you want`)
		p.Tolerated = true // Consul starts with it too
		b.problems = append(b.problems, p)
	}
}

// AdoptedFile, in the data directory, names the directory of Consul that was adopted. A second adoption would bring back
// services that have deregistered since.
const AdoptedFile = "consul-adopted"

// HasAdopted reports whether the agent with a data directory has adopted an agent of Consul. One in memory never has.
func HasAdopted(dataDir string) (bool, error) {
	_, err := os.Stat(filepath.Join(dataDir, AdoptedFile))
	if dataDir == "" || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// adopts reports whether the agent takes the place of an agent of Consul, or has done so.
func (c *Config) adopts() bool {
	done, _ := HasAdopted(c.DataDir) // the agent reports a data directory that it cannot read
	return c.AdoptConsul != "" || done
}
