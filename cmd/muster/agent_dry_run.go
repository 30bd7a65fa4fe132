package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/pkg/tokenfile"
	"muster/cmd/internal/agent"
	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/adoption"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// checkRestart fails if an agent cannot start with a configuration, or would lose services. It prints the mistakes with
// which the agent would start.
func (s *commandSet) checkRestart(from config.LoadOptions) error {
	files := config.ReadFiles(from.Paths)
	cfg, err := config.Start(from.Load, files)
	if err != nil {
		return fmt.Errorf("the configuration cannot be used:\n%w", err)
	}

	// Root can read files that the packaged agent cannot.
	if cfg.DataDir == config.PackageDataDir {
		asAgent, err := files.AsAgent(cfg.DataDir)
		if err != nil {
			return fmt.Errorf("read the files as the agent's user: %w", err)
		}
		if cfg, err = config.Start(from.Load, asAgent); err != nil {
			return fmt.Errorf("the agent's user cannot use the configuration:\n%w", err)
		}
	}

	if err := agent.CheckRestart(&cfg); err != nil {
		return err
	}
	if cfg.Waits() {
		fmt.Fprintf(s.Stderr, "Warning: the agent would wait for an address: %s\n", terminal.OneLine(cfg.NoAddress))
	}
	for _, line := range slices.Concat(cfg.Origin.Mistakes, cfg.Origin.Substitutes, cfg.DiscoverWarnings(), cfg.AmbiguityWarnings()) {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", terminal.OneLine(line))
	}
	return nil
}

// rehearseAdoption prints what an agent with this configuration would lose when it adopts Consul's.
func (s *commandSet) rehearseAdoption(c *cli.Context, from config.LoadOptions) error {
	cfg, err := from.Load(config.ReadFiles(from.Paths))
	if err != nil {
		return fmt.Errorf("the configuration cannot be used:\n%w", err)
	}
	if cfg.AdoptConsul == "" {
		return console.Usagef(c, "-dry-run needs -adopt-consul DIR. To check only the configuration, use muster validate")
	}
	agents, err := s.agentsOfThisHost(c, &cfg)
	if err != nil {
		return err
	}
	defer agents.Close()

	user, err := config.UserOf(cfg.DataDir)
	if err != nil {
		s.Warnf("%v. To see whether that user can read them, run the dry run as that user", err)
	}
	r, err := adoption.Rehearse(c.Context, &cfg, from.Load, user, agents)
	if r == nil {
		return err
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(s.Stderr, "Warning: %s\n", terminal.OneLine(warning.Text))
	}
	for _, note := range r.Notes {
		fmt.Fprintf(s.Stderr, "Note: %s\n", note)
	}
	for _, loss := range r.Losses {
		fmt.Fprintln(s.Stdout, terminal.Printable(loss.Text))
	}
	if err != nil {
		return err
	}
	if r.Settings != nil {
		fmt.Fprintf(s.Stdout, "These settings give muster Consul's ports:\n%s", r.Settings)
	}
	fmt.Fprintf(s.Stdout, "Dry run: the agent would have %s and %s. Losses: %d\n",
		terminal.Count(len(r.Store.Instances()), "service"), terminal.Count(len(r.Store.Checks()), "check"), len(r.Losses))
	if len(r.Losses) > 0 {
		return console.ErrReported
	}
	return nil
}

// agentsOfThisHost returns clients for Consul's agent, and for the muster agent that may run on the spare ports. The
// latter gets no token, because any user could be listening there.
func (s *commandSet) agentsOfThisHost(c *cli.Context, cfg *config.Config) (agents adoption.Agents, err error) {
	agents.Consul, err = s.consulOfThisHost(c, cfg)
	if err != nil {
		return agents, err
	}

	tlsConfig, err := s.TLS(c)
	if err != nil {
		return agents, err
	}
	agents.ConsulWithoutToken, err = client.New(client.Config{Addr: agents.Consul.Addr(), TLS: tlsConfig})
	if err != nil || adoption.HTTPAddr(cfg) == "" {
		return agents, err
	}

	muster, err := client.New(client.Config{Addr: adoption.HTTPAddr(cfg)})
	if err != nil {
		return agents, err
	}

	// The configuration may already have Consul's port.
	if muster.Addr() != agents.Consul.Addr() && requireMuster(c.Context, muster) == nil {
		agents.MusterWithoutToken = muster
	} else {
		muster.Close()
	}
	return agents, nil
}

// consulOfThisHost returns a client for the agent that Consul's variables name. By default that is the one whose HTTP
// address cfg takes over.
func (s *commandSet) consulOfThisHost(c *cli.Context, cfg *config.Config) (*client.Client, error) {
	tlsConfig, err := s.TLS(c)
	if err != nil {
		return nil, err
	}
	token := s.Env("CONSUL_HTTP_TOKEN")
	if file := s.Env("CONSUL_HTTP_TOKEN_FILE"); file != "" {
		inFile, err := tokenfile.Read(file)
		if err != nil {
			return nil, fmt.Errorf("CONSUL_HTTP_TOKEN_FILE: %w", err)
		}
		token = inFile
	}
	return client.New(client.Config{Addr: cmp.Or(s.Env("CONSUL_HTTP_ADDR"), adoption.HTTPAddr(cfg)), Token: token, TLS: tlsConfig})
}
