package services

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"muster/catalog/client"
	"muster/cmd/internal/config"
)

// servicesIn returns the services that config files define, in order. It warns of what the files say, and not of what
// only matters to an agent that runs with them.
func (s *shell) servicesIn(paths []string) ([]client.Service, error) {
	cfg, err := config.Load(config.LoadOptions{
		Dev:   true, // asks for nothing that files with services only lack
		Paths: paths,
		// The services are another agent's: this host does not matter.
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
