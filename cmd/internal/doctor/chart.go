package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"muster/catalog/api"
	"muster/catalog/pkg/decode"
	"muster/cmd/internal/config"
)

// agentInfo is the input of all checks. It is collected once, before they start.
type agentInfo struct {
	Target
	self        *api.AgentSelf // nil if the agent does not answer
	agentErr    error          // why the agent does not answer
	clockOffset time.Duration  // how far the agent's clock is ahead of this one
	clockError  time.Duration  // maximum error of clockOffset
	local       bool           // the agent runs on this machine, or is assumed to

	settings    settings // from the agent, or else from its files
	hasSettings bool     // settings is valid

	configFiles
}

// configFiles is the result of reading the config files. It is zero if none were given.
type configFiles struct {
	cfg      *config.Config // nil if an agent cannot start from the files alone
	loadErr  error          // why cfg is nil
	warnings []string
	problems decode.Problems
}

// settings holds the settings that checks use. The field names are keys of DebugConfig in /v1/agent/self.
type settings struct {
	NodeName, Datacenter, DNSDomain, DataDir string
	ServerMode, DevMode                      bool
	BindAddr                                 string
	BootstrapExpect                          int

	DNSAddrs, HTTPAddrs, HTTPSAddrs               []string // "tcp://127.0.0.1:8600"
	DNSTLSAddrs, DNSHTTPSAddrs, DNSQUICAddrs      []string // same form; empty when off
	DNSRecursors                                  []string // "10.0.0.2" or "10.0.0.2:53"
	RPCBindAddr, SerfBindAddrLAN, SerfBindAddrWAN string   // same form as DNSAddrs; empty if not listening

	RestartNeededFor []string // config keys

	SnapshotAgent struct{ Interval, Directory string }
}

// collectInfo queries the agent and reads its files concurrently, so that a hung agent does not use up the time for the
// files.
func collectInfo(ctx context.Context, p Target) agentInfo {
	c := agentInfo{Target: p, local: true}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	files := make(chan configFiles, 1)
	go func() {
		if len(p.Paths) == 0 {
			files <- configFiles{}
			return
		}
		files <- readConfigFiles(ctx, p.Paths)
	}()
	c.queryAgent(ctx)
	c.configFiles = <-files
	if c.cfg != nil && !c.hasSettings {
		c.loadErr = c.decodeSettings(c.cfg.Settings(c.cfg.NodeID))
	}
	return c
}

// queryAgent fetches the agent's settings and the name and clock of its host.
func (c *agentInfo) queryAgent(ctx context.Context) {
	if c.self, c.agentErr = c.Agent.Self(ctx); c.agentErr != nil {
		c.self = nil
		return
	}
	if c.agentErr = c.decodeSettings(c.self.DebugConfig); c.agentErr != nil {
		c.self = nil
		return
	}
	sent := time.Now()
	host, err := c.Agent.Host(ctx)
	if err != nil || host.Host == nil {
		return // assume that the agent is local
	}
	c.clockError = time.Since(sent) / 2
	c.clockOffset = time.Unix(0, host.CollectionTime).Sub(sent) - c.clockError
	name, err := os.Hostname()
	c.local = err != nil || host.Host.Hostname == name
}

// readConfigFiles validates and loads the files. It gives up when ctx ends, even if the disk hangs.
func readConfigFiles(ctx context.Context, paths []string) configFiles {
	result := make(chan configFiles, 1)
	go func() {
		var p configFiles
		if p.warnings, p.problems = config.Validate(paths); len(p.problems) == 0 {
			cfg, err := config.Load(config.LoadOptions{Paths: paths})
			if p.loadErr = err; err == nil {
				p.cfg = &cfg
			}
		}
		result <- p
	}()
	select {
	case p := <-result:
		return p
	case <-ctx.Done():
		return configFiles{loadErr: errors.New("they could not be read in time")}
	}
}

// decodeSettings decodes settings in the form of DebugConfig.
func (c *agentInfo) decodeSettings(from map[string]any) error {
	text, err := json.Marshal(from)
	if err == nil {
		err = json.Unmarshal(text, &c.settings)
	}
	if err != nil {
		return fmt.Errorf("its settings cannot be read: %w", err)
	}
	c.hasSettings = true
	return nil
}

// stat returns a value of `muster info`, or "" if it is missing.
func (c *agentInfo) stat(group, name string) string {
	if c.self == nil {
		return ""
	}
	return c.self.Stats[group][name]
}
