package enroll

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr"
	"muster/consensus/enroll"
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
		err := fmt.Errorf("cannot choose an address: %s\nIf the servers have other addresses now, name one with -server-addr", cfg.NoAddress)
		return enroll.Temporary(err) // the lease may come late
	}
	if cfg.Waits() {
		return enroll.Temporary(fmt.Errorf("cannot choose an address: %s", cfg.NoAddress))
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
		h.notePassedOver()
	}
	if !h.chosen.Record.Own.IsValid() {
		return nil
	}
	return h.data.write(hostaddr.RecordFile, h.chosen.Record.File(), 0o600)
}

// notePassedOver names the addresses that have lost only by the default route. Under Vagrant that route leads through
// NAT, and starts at 10.0.2.15 on every machine.
func (h *host) notePassedOver() {
	if len(h.chosen.PassedOver) == 0 {
		return
	}

	var others []string
	for _, a := range h.chosen.PassedOver {
		others = append(others, a.String())
	}
	fmt.Fprintf(h.out, "This host also has %s. If other hosts cannot reach %s, as behind NAT, choose another with -bind.\n",
		strings.Join(others, ", "), h.chosen.Addr)
	fmt.Fprintf(h.out, "To change it now, write {\"bind_addr\": %q} into %s, restart the agent, and create new invitations.\n",
		others[0], filepath.Join(h.conf.Name(), "host.json"))
}

// explainUnreachable says what to do if no server of an invitation answers.
func explainUnreachable(err error, servers []string, machine hostaddr.Host) error {
	own, _ := machine.Addrs() // without them, the general advice remains

	var here []string
	for _, server := range servers {
		at, notIP := netip.ParseAddrPort(server)
		if notIP == nil && own.Has(at.Addr()) {
			here = append(here, server)
		}
	}
	if len(here) == 0 {
		return fmt.Errorf("%w\nIf the servers have other addresses now, name one with -server-addr", err)
	}

	ownHost := fmt.Errorf("cannot reach %s: the invitation points at this host itself, and no server answers here.\n"+
		"If the server is another host with the same address, as behind NAT, it needs one that this host can reach: "+
		"set bind_addr there (-bind of init), restart its agent, and run `muster invite create`.\n"+
		"If the server has another address already, name that with -server-addr", here[0])
	if len(here) == len(servers) { // err would blame firewalls
		return enroll.Temporary(ownHost)
	}
	return fmt.Errorf("%w\n%w", err, ownHost)
}
