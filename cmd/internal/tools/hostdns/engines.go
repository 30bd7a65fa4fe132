package hostdns

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"muster/catalog/pkg/sockets"
	"muster/cmd/internal/bridges"
)

// Engine is a program that runs containers, and the address at which they reach this host.
type Engine struct {
	Name string
	Addr netip.Addr
	Why  string // where the address comes from
}

// The names of engines.
const (
	Docker = "Docker"
	Podman = "Podman"
	Nomad  = "Nomad"
)

const (
	daemonJSON = "/etc/docker/daemon.json"
	// daemonJSONCopy shows that muster wrote daemon.json. That file cannot have the usual header, because JSON has no
	// comments and Docker refuses unknown keys. It is muster's as long as it equals the body of this one.
	daemonJSONCopy = daemonJSON + ".muster"
	podmanNetwork  = "/etc/containers/networks/podman.json"
)

func (h *Host) hasProgram(name string) bool {
	return slices.ContainsFunc([]string{"/usr/bin/", "/usr/sbin/", "/usr/local/bin/", "/usr/local/sbin/"}, func(dir string) bool {
		return len(h.glob(dir+name)) > 0
	})
}

// bridgeAddr returns the first IPv4 address of an interface of this machine.
func (h *Host) bridgeAddr(name string) (netip.Addr, bool) {
	if h.Root != "" {
		return netip.Addr{}, false
	}

	link, err := net.InterfaceByName(name)
	if err != nil { // it is not there yet
		return netip.Addr{}, false
	}

	addrs, _ := link.Addrs() // fails if it has just gone
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().Is4() {
			return p.Addr(), true
		}
	}

	return netip.Addr{}, false
}

// checkBridges returns an error if the agent would drop the queries that containers send to an address.
func (h *Host) checkBridges(addr netip.Addr) error {
	switch {
	case h.keptOut != nil:
		return h.keptOut(addr)
	case h.Root != "":
		return nil
	}

	return bridges.Links{}.KeptOut(addr)
}

// dockerSettings are the keys of daemon.json that matter here.
type dockerSettings struct {
	DNS    []string          `json:"dns"`
	BIP    string            `json:"bip"`
	Bridge string            `json:"bridge"`
	Pools  []json.RawMessage `json:"default-address-pools"`
}

func (h *Host) dockerSettings() (dockerSettings, error) {
	var s dockerSettings
	text, _, err := h.read(daemonJSON)
	if isMissing(err) || (err == nil && strings.TrimSpace(text) == "") {
		return s, nil
	}

	if err == nil {
		err = json.Unmarshal([]byte(text), &s)
	}
	if err != nil {
		return s, fmt.Errorf("read %s: %w", daemonJSON, err)
	}

	return s, nil
}

// docker finds the address of Docker's default bridge. Containers on Docker's other bridges reach it too. unknown says
// why there is none.
func (h *Host) docker(s dockerSettings) (e Engine, unknown string) {
	if bip, err := netip.ParsePrefix(s.BIP); err == nil {
		return Engine{Docker, bip.Addr(), "bip in " + daemonJSON}, ""
	}

	bridge := "docker0"
	if s.Bridge != "" {
		bridge = s.Bridge
	}
	if addr, exists := h.bridgeAddr(bridge); exists {
		return Engine{Docker, addr, "the address of " + bridge}, ""
	}

	if s.Bridge == "none" {
		return e, "Docker has no default bridge"
	}

	usual := netip.MustParsePrefix("172.17.0.1/16")
	configured := s.Bridge != "" || len(s.Pools) > 0 || h.dockerFlagIn("bip", "bridge", "default-address-pool", "config-file") != ""
	if configured || h.mayUse(usual) { // Docker avoids the host's networks
		return e, "the address of Docker's bridge is known only while Docker runs"
	}

	return Engine{Docker, usual.Addr(), "Docker's default"}, ""
}

// mayUse reports whether this machine has an address in a network, or does not show its addresses.
func (h *Host) mayUse(network netip.Prefix) bool {
	if h.Root != "" {
		return false
	}

	own, err := sockets.HostPrefixes()
	return err != nil || slices.ContainsFunc(own, network.Overlaps)
}

// dockerFlagIn returns a file that gives dockerd one of the flags, or "".
func (h *Host) dockerFlagIn(names ...string) string {
	flag := regexp.MustCompile(`(?m)^[^#\n]*--(` + strings.Join(names, "|") + `)[= \t]`)
	for _, pattern := range []string{
		"/etc/default/docker", "/etc/sysconfig/docker*", "/etc/conf.d/docker",
		"/etc/systemd/system/docker.service", "/etc/systemd/system/docker.service.d/*.conf",
		"/usr/lib/systemd/system/docker.service", "/lib/systemd/system/docker.service",
	} {
		for _, path := range h.glob(pattern) {
			if flag.MatchString(h.text(path)) {
				return path
			}
		}
	}

	return ""
}

// podman finds the gateway of Podman's default network. needed is false if Podman's own DNS server has that address.
func (h *Host) podman() (e Engine, needed bool, err error) {
	var network struct {
		DNSEnabled bool `json:"dns_enabled"`
		Subnets    []struct{ Gateway netip.Addr }
	}
	text, _, err := h.read(podmanNetwork)
	if err == nil {
		err = json.Unmarshal([]byte(text), &network)
	}
	if err != nil && !isMissing(err) {
		return e, false, fmt.Errorf("read %s: %w", podmanNetwork, err)
	}

	if network.DNSEnabled {
		return e, false, nil
	}
	for _, subnet := range network.Subnets {
		if subnet.Gateway.Is4() {
			return Engine{Podman, subnet.Gateway, "the gateway in " + podmanNetwork}, true, nil
		}
	}

	e = Engine{Podman, netip.AddrFrom4([4]byte{10, 88, 0, 1}), "Podman's default"}
	files := []string{"/usr/share/containers/containers.conf", "/etc/containers/containers.conf"}
	for _, path := range append(files, h.glob("/etc/containers/containers.conf.d/*.conf")...) {
		value, _, _ := strings.Cut(keyFileValue(h.text(path), "network", "default_subnet"), "#")
		if subnet, err := netip.ParsePrefix(strings.Trim(value, `"' `)); err == nil {
			e = Engine{Podman, subnet.Masked().Addr().Next(), "default_subnet in " + path}
		}
	}

	return e, true, nil
}
