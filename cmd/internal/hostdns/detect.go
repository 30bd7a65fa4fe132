package hostdns

import (
	"errors"
	"fmt"
	"net/netip"
)

// Detection names the resolver of a host, and the evidence for it.
type Detection struct {
	Kind Kind
	Why  string
}

// ErrUnclear means that the resolver of a host could not be detected.
var ErrUnclear = errors.New("cannot tell which program resolves names here")

// Detect finds the program behind the first server in /etc/resolv.conf. listeners are those on port 53. It fails with
// ErrUnclear, or if a file cannot be read.
func Detect(h *Host, listeners []Listener) (*Detection, error) {
	rc, err := h.resolvConf()
	if err != nil {
		return nil, err
	}
	first := rc.first()
	switch {
	case rc.managedByResolved():
		return &Detection{Resolved, fmt.Sprintf("%s is a link to %s", resolvConfPath, rc.real)}, nil
	case resolvedStub(first):
		return &Detection{Resolved, fmt.Sprintf("%s asks %s, where systemd-resolved listens", resolvConfPath, first)}, nil
	case !rc.exists:
		return h.detectEnabled()
	case first.IsLoopback():
		return h.detectLocal(first, listeners)
	case rc.managedByNetworkManager():
		return &Detection{NetworkManager, fmt.Sprintf("NetworkManager wrote %s", rc.real)}, nil
	}
	return &Detection{Resolvconf, fmt.Sprintf("%s asks %s, which is not on this host", resolvConfPath, first)}, nil
}

// detectEnabled detects the resolver from the enabled systemd units. It is for an image, which has no resolv.conf.
func (h *Host) detectEnabled() (*Detection, error) {
	for _, file := range []struct {
		kind    Kind
		pattern string
	}{
		{Resolved, "/etc/systemd/system/*.wants/systemd-resolved.service"},
		{NetworkManager, "/etc/systemd/system/*.wants/NetworkManager.service"},
		{Unbound, "/etc/systemd/system/*.wants/unbound.service"},
		{Dnsmasq, "/etc/systemd/system/*.wants/dnsmasq.service"},
	} {
		if found := h.glob(file.pattern); len(found) > 0 {
			return &Detection{file.kind, "there is no " + resolvConfPath + ", but " + found[0]}, nil
		}
	}
	return nil, fmt.Errorf("%w: there is no %s", ErrUnclear, resolvConfPath)
}

// detectLocal identifies a server on this machine by the owner of its port, or else by pid files and config files.
func (h *Host) detectLocal(server netip.Addr, listeners []Listener) (*Detection, error) {
	asked := fmt.Sprintf("%s asks %s", resolvConfPath, server)
	for _, l := range listeners {
		if !l.covers(server) || l.PID == 0 {
			continue
		}
		if kind, known := kindOf(l.Program); known {
			if kind == Dnsmasq && h.pid("dnsmasq", nmDnsmasqPID) == l.PID {
				kind = NetworkManager
			}
			return &Detection{kind, fmt.Sprintf("%s, which is %s", asked, &l)}, nil
		}
	}
	for _, sign := range []struct {
		kind  Kind
		files []string
	}{
		{NetworkManager, []string{nmDnsmasqPID}},
		{Unbound, unboundPIDs()},
		{Dnsmasq, []string{"/run/dnsmasq/dnsmasq.pid", "/run/dnsmasq.pid"}},
	} {
		if file, ok := h.firstOf(sign.files...); ok {
			return &Detection{sign.kind, fmt.Sprintf("%s, and there is %s", asked, file)}, nil
		}
	}
	_, unbound := h.firstOf(unboundMain)
	_, dnsmasq := h.firstOf(dnsmasqMain)
	switch {
	case unbound && !dnsmasq:
		return &Detection{Unbound, fmt.Sprintf("%s, and there is %s", asked, unboundMain)}, nil
	case dnsmasq && !unbound:
		return &Detection{Dnsmasq, fmt.Sprintf("%s, and there is %s", asked, dnsmasqMain)}, nil
	}
	return nil, fmt.Errorf("%w: %s, and it is not known which program that is", ErrUnclear, asked)
}

// kindOf maps a process name, as the kernel truncates it, to a kind.
func kindOf(program string) (Kind, bool) {
	kind, known := map[string]Kind{
		"systemd-resolve": Resolved, "dnsmasq": Dnsmasq, "unbound": Unbound, "muster": Resolvconf,
	}[program]
	return kind, known
}
