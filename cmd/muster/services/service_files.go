package services

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/catalog/client"
	"muster/cmd/internal/config"
)

// loadServices returns the services that config files define, in order. It prints only the warnings that refer to those
// files.
func (s *commandSet) loadServices(paths []string) ([]client.Service, error) {
	cfg, err := config.Load(config.LoadOptions{
		Dev:   true, // so that files with only services are a complete configuration
		Paths: paths,
		// The services may be for an agent on another host, so do not inspect this one.
		Hostname:  func() (string, error) { return "localhost", nil },
		HostAddrs: func() ([]netip.Addr, error) { return nil, nil },
	})
	if err != nil {
		return nil, err
	}
	for _, w := range cfg.Warnings {
		if slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(w, path) }) {
			fmt.Fprintln(s.Stderr, "Warning:", w)
		}
	}
	if len(cfg.Services) == 0 {
		return nil, fmt.Errorf("no service is defined in %s", strings.Join(paths, ", "))
	}
	return cfg.Services, nil
}
