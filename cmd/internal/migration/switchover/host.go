package switchover

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/catalog/client"
	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/adoption"
)

// host is a host on which Consul has the standard ports, and muster the spare ones.
type host struct {
	consul, muster *agent
	settings       consulSettings

	node         string        // as Consul calls it
	musterFiles  *config.Files // as muster's user reads them
	musterConfig config.Config // of those files
	serviceFiles []file        // of Consul, which muster needs
}

// agent is a running agent of either program.
type agent struct {
	unit    unitState
	addr    string // of its HTTP API
	process string // its directory in /proc
	args    []string
	user    config.AgentUser
	api     *client.Client
}

// consulSettings is the part of DebugConfig in Consul's /v1/agent/self that a move needs.
type consulSettings struct {
	adoption.ConsulPorts
	DataDir   string
	DNSAddrs  []string // such as "udp://127.0.0.1:8600"
	DNSDomain string
}

func (h *host) close() {
	for _, a := range []*agent{h.consul, h.muster} {
		if a != nil {
			a.api.Close()
		}
	}
}

// inspect finds both agents, and refuses a host that the command cannot move. The caller closes the result.
func (s *Switch) inspect(ctx context.Context) (*host, error) {
	h := &host{}
	err := s.inspectConsul(ctx, h)
	if err == nil {
		err = s.inspectMuster(ctx, h)
	}
	if err == nil {
		h.serviceFiles, err = s.serviceFiles(h.consul)
	}

	if err != nil {
		h.close()
		return nil, err
	}
	return h, nil
}

func (s *Switch) inspectConsul(ctx context.Context, h *host) error {
	consul, err := s.findAgent(ctx, s.Unit, s.ConsulAddr, s.ConsulToken)
	if err != nil {
		return fmt.Errorf("%w. Check -unit and -consul-addr. The command cannot move a Consul that runs in a container "+
			"or without systemd. %s", err, byHand)
	}
	h.consul = consul

	var self struct {
		Config struct {
			NodeName, MusterVersion string
			Server                  bool
		}
		DebugConfig consulSettings
	}
	err = consul.api.SelfAs(ctx, &self)
	if client.HasStatus(err, http.StatusForbidden) {
		return fmt.Errorf("cannot read Consul's agent: %w. Name a token that may read its agent, node and services "+
			"with -consul-token-file", err)
	}
	if err != nil {
		return fmt.Errorf("the settings of Consul's agent cannot be read: %w. %s", err, byHand)
	}

	switch {
	case self.Config.MusterVersion != "":
		return fmt.Errorf("muster answers at %s: set -unit and -consul-addr to Consul's", s.ConsulAddr)
	case self.Config.Server:
		return errors.New("this host is a Consul server, and the command moves only clients. Servers move last. " + byHand)
	case self.DebugConfig.DataDir == "":
		return errors.New("the agent does not show its data directory. " + byHand)
	}

	h.node = self.Config.NodeName
	h.settings = self.DebugConfig
	if !filepath.IsAbs(h.settings.DataDir) {
		dir, err := os.Readlink(filepath.Join(consul.process, "cwd"))
		if err != nil {
			return err
		}
		h.settings.DataDir = filepath.Join(dir, h.settings.DataDir)
	}
	return nil
}

func (s *Switch) inspectMuster(ctx context.Context, h *host) error {
	const notRunning = "%w. Enroll this host, and start muster on the spare ports, as the migration guide says"

	// Without the unit's further groups, a file may be missing here. So the files are read again once the process is known.
	owner, err := config.UserOf(s.path(config.PackageDataDir))
	if err != nil {
		return err
	}
	if err := s.loadMusterConfig(h, owner); err != nil {
		if asRoot := s.loadMusterConfig(h, config.AgentUser{}); asRoot != nil {
			return err
		}
	}

	addr := adoption.HTTPAddr(&h.musterConfig)
	if addr == "" {
		return errors.New("muster's agent serves no plain HTTP, which the command needs. " + byHand)
	}
	h.muster, err = s.findAgent(ctx, musterUnit, addr, s.MusterToken)
	if err != nil {
		return fmt.Errorf(notRunning, err)
	}
	if err := s.loadMusterConfig(h, h.muster.user); err != nil {
		return err
	}

	packaged := []string{"agent", "-config-file", packageDefault, "-config-dir", config.PackageConfigDir, "-data-dir", config.PackageDataDir}
	switch {
	case !slices.Equal(h.muster.args, packaged):
		return fmt.Errorf("%s runs the agent with other flags than the package's. Move them into a file in %s, "+
			"or do without the command. %s", musterUnit, config.PackageConfigDir, byHand)
	case h.musterConfig.Server:
		return errors.New("this host is a muster server, and the command moves only clients. Your resolvers and the sync " +
			"still need its ports, so servers move last. " + byHand)
	}
	return nil
}

func (s *Switch) loadMusterConfig(h *host, user config.AgentUser) error {
	flags := s.agentFlags()
	err := runAs(user, func() (err error) {
		h.musterFiles = config.ReadFiles(flags.Paths)
		h.musterConfig, err = flags.Load(h.musterFiles)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s cannot use muster's configuration:\n%w", user, err)
	}
	return nil
}

// findAgent returns the agent of a unit that serves an address.
func (s *Switch) findAgent(ctx context.Context, unit, addr, token string) (*agent, error) {
	state, err := s.stateOf(ctx, unit)
	switch {
	case err != nil:
		return nil, err
	case !state.isLoaded:
		return nil, fmt.Errorf("systemd has no unit %s", state.id)
	case !state.isRunning:
		return nil, fmt.Errorf("%s does not run", state.id)
	}

	a := &agent{unit: state, addr: addr}
	a.process, err = s.System.Listener(ctx, addr)
	if err == nil {
		err = requireInUnit(a.process, state.id)
	}
	if err == nil {
		err = s.requireHostsFiles(a.process)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is not found at %s: %w", state.id, addr, err)
	}

	commandLine, err := os.ReadFile(filepath.Join(a.process, "cmdline"))
	if err != nil {
		return nil, err
	}
	a.args = strings.Split(strings.TrimSuffix(string(commandLine), "\x00"), "\x00")[1:]

	a.user, err = config.UserOfProcess(a.process)
	if err != nil {
		return nil, err
	}
	a.api, err = s.System.Connect(addr, state.id, token)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// requireHostsFiles fails for a process with a root directory of its own, whose paths mean other files than ours.
func (s *Switch) requireHostsFiles(process string) error {
	its, err := os.Stat(filepath.Join(process, "root"))
	if err != nil {
		return err
	}
	ours, err := os.Stat(s.path("/"))
	if err != nil {
		return err
	}

	if !os.SameFile(its, ours) {
		return errors.New("the process that listens there has its own root directory")
	}
	return nil
}

// decidingText returns the content of the deciding file. It gives muster Consul's ports, and a copy of Consul's data.
func (h *host) decidingText(dataCopy string) []byte {
	return adoption.TakeOverSettings(h.settings.ConsulPorts, &h.musterConfig, dataCopy)
}
