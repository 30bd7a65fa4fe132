package hostdns

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
)

// resolvedConf holds the global settings of systemd-resolved that others have made.
type resolvedConf struct {
	servers  []string // of DNS=, in the form of muster's recursors
	from     string   // the last file that added one
	lastName string   // name of the last drop-in file that has DNS=
	tls      bool     // DNSOverTLS= requires TLS
}

// resolvedFiles returns the configuration files of systemd-resolved in the order in which it reads them.
func (h *Host) resolvedFiles() []string {
	var files []string
	dropIns := map[string]string{} // by name; a later directory hides a file of an earlier one
	for _, dir := range []string{"/lib", "/usr/lib", "/usr/local/lib", "/run", "/etc"} {
		if main := dir + "/systemd/resolved.conf"; h.exists(main) {
			files = []string{main}
		}
		for _, path := range h.glob(dir + "/systemd/resolved.conf.d/*.conf") {
			dropIns[filepath.Base(path)] = path
		}
	}
	for _, name := range slices.Sorted(maps.Keys(dropIns)) {
		files = append(files, dropIns[name])
	}
	return files
}

// resolvedConf reads the settings. It leaves out muster's own files, and muster's address.
func (h *Host) resolvedConf(muster netip.AddrPort) (c resolvedConf) {
	for _, path := range h.resolvedFiles() {
		text := h.text(path)
		if _, ours := bodyOf(text); ours {
			continue
		}
		text = strings.ReplaceAll(text, "\\\n", " ")
		if value := keyFileValue(text, "Resolve", "DNSOverTLS"); value != "" {
			c.tls = slices.Contains([]string{"yes", "y", "true", "t", "on", "1"}, strings.ToLower(value))
		}
		for _, value := range keyFileValues(text, "Resolve", "DNS") {
			if filepath.Base(filepath.Dir(path)) == "resolved.conf.d" {
				c.lastName = filepath.Base(path)
			}
			if value == "" {
				c.servers = nil
			}
			for word := range strings.FieldsSeq(value) {
				if server := serverAddr(word); server.IsValid() && server != muster {
					c.servers, c.from = append(c.servers, recursorText(server)), path
				}
			}
		}
	}
	return c
}

// globalServer is an entry of DNS=.
type globalServer struct {
	addr netip.AddrPort
	file string
}

// resolvedServers returns the global servers that are in effect, with those of muster's own files.
func (h *Host) resolvedServers() (servers []globalServer) {
	for _, path := range h.resolvedFiles() {
		text := strings.ReplaceAll(h.text(path), "\\\n", " ")
		for _, value := range keyFileValues(text, "Resolve", "DNS") {
			if value == "" {
				servers = nil
			}
			for word := range strings.FieldsSeq(value) {
				servers = append(servers, globalServer{serverAddr(word), path})
			}
		}
	}
	return slices.DeleteFunc(servers, func(s globalServer) bool { return !s.addr.IsValid() })
}

// serverAddr parses ADDRESS[:PORT][%INTERFACE][#NAME]. The result is invalid if systemd-resolved would ignore the text.
func serverAddr(text string) netip.AddrPort {
	text, _, _ = strings.Cut(strings.Trim(text, `"`), "#")
	if a, err := netip.ParseAddrPort(text); err == nil {
		return a
	}
	text, link, _ := strings.Cut(text, "%")
	server, err := netip.ParseAddrPort(text)
	if err != nil {
		a, _ := netip.ParseAddr(text)
		server = netip.AddrPortFrom(a, 53)
	}
	if a := server.Addr(); a.IsLinkLocalUnicast() {
		return netip.AddrPortFrom(a.WithZone(link), server.Port())
	}
	return server
}

// recursorText writes a server as users write it under recursors.
func recursorText(server netip.AddrPort) string {
	if server.Port() == 53 {
		return server.Addr().String()
	}
	return server.String()
}

// resolvedGlobal plans the drop-in file for a systemd-resolved without delegates. That has one list of global servers,
// takes them for equals, and stays with one that answers. So muster cannot join others there. It replaces them, which
// needs an agent that forwards to them.
func (p *Plan) resolvedGlobal(h *Host) error {
	text, c := resolvedText(&p.Target, "Resolve"), h.resolvedConf(p.Server)
	if len(c.servers) == 0 {
		if !p.forwards() {
			p.note("systemd-resolved asks muster for other names too. muster refuses those, and programs get the answer " +
				"of the network's DNS server. If no network interface has a DNS server, give the agent \"recursors\"")
		}
		return p.addFile(h, resolvedPath, text)
	}
	lost := slices.DeleteFunc(slices.Clone(c.servers), func(server string) bool {
		return slices.ContainsFunc(p.Recursors, func(r string) bool { return serverAddr(r) == serverAddr(server) })
	})
	path := resolvedPath
	if c.lastName > dropIn {
		path = resolvedLastPath
	}
	servers := strings.Join(c.servers, " ")
	conflict := fmt.Sprintf("%s has DNS=%s, and systemd-resolved before %d cannot ask another global server for one zone", c.from, servers, systemdWithDelegates)
	switch {
	case c.tls:
		p.Refused = conflict + ". muster cannot take their place, because DNSOverTLS is on and muster forwards without TLS"
		p.Steps = []string{"set those servers and DNSOverTLS for a link instead (in its .network file or NetworkManager connection), or use unbound"}
	case len(lost) == len(c.servers):
		p.Refused = conflict + ". muster can take their place once it forwards to them"
		p.Steps = []string{
			fmt.Sprintf(`add {"recursors": ["%s"]} to the agent's configuration, and run "muster reload"`, strings.Join(c.servers, `", "`)),
			`run "muster resolver apply" again; if it does not ask the agent, name the agent's recursors with -recursor`,
		}
	case c.lastName > filepath.Base(path):
		p.Refused = fmt.Sprintf("systemd-resolved reads %s after %s, and its DNS= would apply beside muster", c.lastName, filepath.Base(path))
		p.Steps = []string{fmt.Sprintf("rename %s, so that it sorts before %s", c.lastName, filepath.Base(path))}
	default:
		p.note("muster takes the place of DNS=%s in %s, and forwards other names to its recursors. Those names now need a running agent", servers, c.from)
		if len(lost) > 0 {
			p.note("%s will get no more queries, unless you add it to the agent's recursors", strings.Join(lost, " "))
		}
		return p.addFile(h, path, strings.Replace(text, "DNS=", "DNS=\nDNS=", 1)) // an empty value clears the list
	}
	return nil
}
