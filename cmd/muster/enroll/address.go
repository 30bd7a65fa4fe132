package enroll

import (
	"fmt"
	"net/netip"
	"path/filepath"

	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
)

// chooseAddress sets the addresses in h.before for a host that joins some servers, or for a first server.
func (h *host) chooseAddress(servers []string) error {
	o := h.options
	o.Servers = servers
	cfg, err := o.Load(config.ReadFiles(o.Paths))
	if err != nil {
		return fmt.Errorf("the configuration cannot be used:\n%w", err)
	}

	if cfg.Waits() && len(servers) > 0 {
		return fmt.Errorf("cannot choose an address: %s\nIf the servers have other addresses now, name one with -server-addr", cfg.NoAddress)
	}
	if cfg.Waits() {
		return fmt.Errorf("cannot choose an address: %s", cfg.NoAddress)
	}

	h.before.Addresses = cfg.Addresses
	h.chosen = &cfg.AddrChoice.Choice
	return nil
}

// noteUnusedFlags says that -bind and -advertise have not changed a host that was set up before.
func (h *host) noteUnusedFlags(c flags, cfg *config.Config) {
	for _, f := range []struct {
		flag, key string
		inUse     netip.Addr
	}{{"bind", "bind_addr", cfg.BindAddr}, {"advertise", "advertise_addr", cfg.AdvertiseAddr}} {
		wanted, err := netip.ParseAddr(c.String(f.flag))
		if err != nil || wanted == f.inUse {
			continue
		}
		file := filepath.Join(h.conf.Name(), "host.json")
		fmt.Fprintf(h.out, "-%s has no effect now. To change %s, write {%q: \"%s\"} into a file such as %s, and restart the agent.\n",
			f.flag, f.inUse, f.key, wanted, file)
	}
}

// saveAddress records the chosen address, so that the agent has it even if the host's addresses change before its first
// start. It says which one it is.
func (h *host) saveAddress() error {
	if h.chosen == nil {
		return nil
	}

	if h.bind == "" && h.chosen.Addr.IsValid() {
		fmt.Fprintf(h.out, "The agent listens on the address %s, because %s.\n", h.chosen.Addr, h.chosen.Why)
	}
	if !h.chosen.Record.Own.IsValid() {
		return nil
	}
	return h.data.write(hostaddr.RecordFile, h.chosen.Record.File(), 0o600)
}
