package hostdns

import (
	"path/filepath"
	"strings"
)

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

// unboundDir returns the drop-in directory that unbound's configuration includes, or "".
func (h *Host) unboundDir() string {
	var patterns []string
	for line := range strings.Lines(h.text(unboundMain)) {
		line, _, _ = strings.Cut(line, "#")
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if key == "include" || key == "include-toplevel" {
			patterns = append(patterns, h.hostPath(strings.Trim(strings.TrimSpace(value), `"'`)))
		}
	}
	for _, dir := range unboundDirs() {
		for _, p := range patterns {
			if ok, err := filepath.Match(p, filepath.Join(dir, dropIn)); ok && err == nil {
				return dir
			}
		}
	}
	return ""
}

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
