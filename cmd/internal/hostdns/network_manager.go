package hostdns

import "strings"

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
func keyFileValue(text, section, key string) (value string) {
	in := ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if name, ok := strings.CutPrefix(line, "["); ok {
			in = strings.TrimSuffix(name, "]")
			continue
		}
		k, v, ok := strings.Cut(line, "=")
		if ok && in == section && strings.TrimSpace(k) == key {
			value = strings.TrimSpace(v)
		}
	}
	return value
}
