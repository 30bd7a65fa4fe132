package hostdns

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"strings"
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
	if h.socketUnitHolds(server) {
		return &Detection{Resolvconf, fmt.Sprintf("%s, which %s holds for muster", asked, socketUnit)}, nil
	}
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

const resolvConfPath = "/etc/resolv.conf"

// resolvConf is a parsed resolv.conf(5).
type resolvConf struct {
	exists  bool
	real    string // the path after following symbolic links
	text    string
	servers []netip.Addr // in query order
}

func (h *Host) resolvConf() (*resolvConf, error) {
	text, real, err := h.read(resolvConfPath)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read %s: %w", resolvConfPath, err)
	}
	return &resolvConf{exists: err == nil, real: real, text: text, servers: nameserversIn(text)}, nil
}

// nameserversIn returns the servers in a text with the format of resolv.conf.
func nameserversIn(text string) []netip.Addr {
	var servers []netip.Addr
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 2 || f[0] != "nameserver" {
			continue
		}
		if a, err := netip.ParseAddr(f[1]); err == nil { // glibc also skips invalid addresses
			servers = append(servers, a.Unmap())
		}
	}
	return servers
}

// first returns the server that is queried first. The default is 127.0.0.1.
func (rc *resolvConf) first() netip.Addr {
	if len(rc.servers) == 0 {
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}
	return rc.servers[0]
}

// resolvedStub reports whether an address is one of systemd-resolved's stub listeners.
func resolvedStub(a netip.Addr) bool {
	return a == netip.AddrFrom4([4]byte{127, 0, 0, 53}) || a == netip.AddrFrom4([4]byte{127, 0, 0, 54})
}

// managedByResolved reports whether systemd-resolved writes the file.
func (rc *resolvConf) managedByResolved() bool {
	return strings.HasPrefix(rc.real, "/run/systemd/resolve/") || strings.HasSuffix(rc.real, "/lib/systemd/resolv.conf")
}

// managedByNetworkManager reports whether NetworkManager writes the file.
func (rc *resolvConf) managedByNetworkManager() bool {
	return strings.HasPrefix(rc.real, "/run/NetworkManager/") || strings.Contains(rc.text, "Generated by NetworkManager")
}

// Values of NetworkManager's "dns" setting; see NetworkManager.conf(5).
const (
	nmDefault  = "default"          // writes the servers of its links into resolv.conf
	nmDnsmasq  = "dnsmasq"          // runs its own dnsmasq
	nmResolved = "systemd-resolved" // passes the servers of each link to systemd-resolved
)

// nmMode returns NetworkManager's "dns" setting and the file that sets it, if any. It ignores muster's own file, whose
// content is being decided.
func (h *Host) nmMode(rc *resolvConf) (mode, from string) {
	mode = nmDefault
	if rc.managedByResolved() {
		mode = nmResolved // NetworkManager's default in this case
	}
	files := h.glob("/usr/lib/NetworkManager/conf.d/*.conf")
	files = append(files, h.glob("/run/NetworkManager/conf.d/*.conf")...)
	files = append(files, "/etc/NetworkManager/NetworkManager.conf")
	files = append(files, h.glob("/etc/NetworkManager/conf.d/*.conf")...)
	files = append(files, "/var/lib/NetworkManager/NetworkManager-intern.conf")
	for _, file := range files {
		text := h.text(file)
		if _, ours := bodyOf(text); ours {
			continue
		}
		if value := keyFileValue(text, "main", "dns"); value != "" {
			mode, from = value, file
		}
	}
	return mode, from
}

// keyFileValue returns the last value of a key in a section of an INI-style file.
func keyFileValue(text, section, key string) string {
	if values := keyFileValues(text, section, key); len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// keyFileValues returns all values of a key, in order.
func keyFileValues(text, section, key string) (values []string) {
	in := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if name, ok := strings.CutPrefix(line, "["); ok {
			in = strings.TrimSuffix(name, "]")
			continue
		}
		k, v, ok := strings.Cut(line, "=")
		if ok && in == section && strings.TrimSpace(k) == key {
			values = append(values, strings.TrimSpace(v))
		}
	}
	return values
}

const (
	unboundMain     = "/etc/unbound/unbound.conf"
	dnsmasqMain     = "/etc/dnsmasq.conf"
	dnsmasqDefaults = "/etc/default/dnsmasq" // Debian's startup options
	nmDnsmasqPID    = "/run/NetworkManager/dnsmasq.pid"
	dropIn          = "muster.conf"
)

func unboundPIDs() []string { return []string{"/run/unbound.pid", "/run/unbound/unbound.pid"} }

// unboundDirs returns the drop-in directories that distributions use for unbound.
func unboundDirs() []string { return []string{"/etc/unbound/unbound.conf.d", "/etc/unbound/conf.d"} }

// dnsmasqDir returns the drop-in directory that dnsmasq reads, or "". If only its command line names the directory,
// onCommandLine is the value of --conf-dir.
func (h *Host) dnsmasqDir() (dir, onCommandLine string) {
	for line := range strings.Lines(h.text(dnsmasqMain)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "conf-dir="); ok {
			if dir := h.parseConfDir(value); dir != "" {
				return dir, ""
			}
		}
	}
	for line := range strings.Lines(h.text(dnsmasqDefaults)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "CONFIG_DIR="); ok {
			value = strings.Trim(value, `"'`)
			if dir := h.parseConfDir(value); dir != "" {
				return dir, value
			}
		}
	}
	return "", ""
}

// parseConfDir returns the directory of a conf-dir value, or "" if dnsmasq would skip *.conf files there. Suffixes may
// follow the directory: plain ones are excluded, and those with a star are the only ones included.
func (h *Host) parseConfDir(value string) string {
	dir, ends, _ := strings.Cut(value, ",")
	only, listed := false, false
	for end := range strings.SplitSeq(ends, ",") {
		bare, star := strings.CutPrefix(strings.TrimSpace(end), "*")
		only = only || star
		if bare != "" && strings.HasSuffix(dropIn, bare) {
			if !star {
				return ""
			}
			listed = true
		}
	}
	if dir == "" || only && !listed {
		return ""
	}
	return h.hostPath(filepath.Clean(strings.TrimSpace(dir)))
}
