//go:build linux

package replay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// maxWordsToAnswer is how far below its heading an answer may be.
const maxWordsToAnswer = 300

// questions are what operators usually ask. A reader finds the cue in the index, opens the page of that line, and reads
// from the heading.
var questions = []struct{ question, cue, page, heading, answer string }{
	{"How do I register a service?",
		"register a service", "use/services.md", "Register a service", "muster reload"},
	{"Which health check should I use?",
		"choose a check", "use/services.md", "Choose a check", "Prefer HTTP"},
	{"How do I run a script as a check?",
		"script check", "use/services.md", "A script check", "enable_local_script_checks"},
	{"Do I need maintenance, a hold or a drain?",
		"maintenance", "use/maintenance.md", "Maintenance, hold or drain", "muster drain"},
	{"Can many names lead to one service?",
		"wildcard", "use/lookups.md", "Wildcard names", "name_prefix_match"},
	{"Who asks for this name?",
		"log DNS queries", "reference/logs.md", "Log DNS queries", "query_log"},
	{"How do I widen the -service limit of a host?",
		"register more services", "run/hosts.md", "Let a host register more services", "muster host allow"},
	{"How do I find the port of a service?",
		"addresses and ports", "use/lookups.md", "Find addresses and ports", "SRV"},
	{"How do I set one TTL for all services?",
		"set a TTL", "use/lookups.md", "Set a TTL", `"service_ttl": {"*":`},
	{"Why does one instance get all requests?",
		"spread the load", "use/lookups.md", "Spread the load", "address_limit"},
	{"What do I put into dnsmasq?",
		"dnsmasq", "use/resolver.md", "dnsmasq", "server=/consul/127.0.0.1#8600"},
	{"Can resolv.conf name muster directly?",
		"resolv.conf", "use/resolver.md", "resolv.conf", "nameserver 127.0.0.1"},
	{"How does Prometheus find my services?",
		"scrape", "use/monitoring.md", "Scrape your services", "http_sd_configs"},
	{"How do I alert on my service?",
		"alert on your service", "use/monitoring.md", "Alert on your service", "MusterServiceDown"},
	{"What must I do before production?",
		"Before production", "run/production.md", "Checklist", "snapshot_agent"},
	{"How large must the servers be?",
		"sizes of servers", "run/production.md", "Sizes of servers", "GiB"},
	{"Which ports must the firewall allow?",
		"ports for the firewall", "reference/cluster.md", "Ports", "8301"},
	{"How do I take a host out for maintenance?",
		"maintenance", "use/maintenance.md", "Start and end maintenance", "muster maint -enable"},
	{"How do I get a name for the primary database?",
		"primary", "use/primaries.md", "Name the primary", "tag_rules"},
	{"How do I add a host?",
		"add a host", "run/hosts.md", "Add a host", "muster enroll"},
	{"How does my program get a token?",
		"give a program a token", "run/access.md", "Give a program a token", "muster acl token create"},
	{"How do I back up and restore?",
		"backup and restore", "run/backups.md", "Backup and restore", "muster snapshot restore"},
	{"How do I upgrade without downtime?",
		"upgrade a cluster", "run/upgrades.md", "Upgrade a cluster", "the leader last"},
	{"Why is my service missing from DNS?",
		"a name has no answer", "fix/runbook.md", "A name has no answer, or a wrong one", "muster why"},
	{"Why do two hosts give different answers?",
		"hosts answer differently", "fix/runbook.md", "Hosts answer differently", "muster why"},
	{"How does a check trust my own CA?",
		"choose a check", "use/services.md", "An HTTPS check", "tls_ca_file"},
	{"How do I revoke a token if I have only its secret?",
		"leaked token", "run/access.md", "Revoke a leaked token", "token read -self"},
	{"How do I get some keys back from a backup?",
		"deleted keys", "run/backups.md", "Get deleted keys back", "muster kv export"},
	{"Two of three servers are gone. What now?",
		"servers are lost", "fix/recovery.md", "When most servers are lost", "peers.json"},
	{"The cluster has no leader. What now?",
		"no leader", "fix/runbook.md", "MusterNoLeader", "muster doctor"},
	{"How do I turn on TLS?",
		"turn on TLS", "run/encryption.md", "Encryption and TLS", "muster init"},
	{"How do I store a setting?",
		"store settings", "use/keys-and-locks.md", "Write and read a key", "muster kv put"},
	{"How do I run a nightly job on only one host?",
		"job on one host", "use/keys-and-locks.md", "Run a cron job on one host", "-cas -modify-index 0"},
	{"How do I keep two hosts from running a command at the same time?",
		"Keys and locks", "use/keys-and-locks.md", "Run a command under a lock", "muster lock"},
	{"Why does curl reject the certificate of my service?",
		"TLS with service names", "use/lookups.md", "Certificates for service names", "subject alternative names"},
	{"How do I register a machine that has no agent?",
		"runs no agent", "use/services.md", "External services", "Save the same file"},
	{"How do I notice that a key has changed?",
		"watch for changes", "use/keys-and-locks.md", "Watch a key for changes", "muster watch"},
	{"How does nginx follow my instances?",
		"nginx", "use/proxies.md", "Configure nginx", "resolver 127.0.0.1:8600"},
	{"How does HAProxy follow my instances?",
		"HAProxy", "use/proxies.md", "Configure HAProxy", "server-template"},
	{"How do I run commands from my laptop?",
		"laptop", "run/access.md", "Use the command and the UI from a laptop", "MUSTER_HTTP_ADDR"},
	{"How does a check send a header?",
		"choose a check", "use/services.md", "A check with a header", "Authorization"},
}

func TestOrdinaryQuestionsAreAnswered(t *testing.T) {
	index := pageText(t, "index.md")
	for _, q := range questions {
		if opened := firstPageFor(index, q.cue); opened != q.page {
			t.Errorf("%s In the index, %q leads to %q, want %s", q.question, q.cue, opened, q.page)
		}
		_, section, _ := strings.Cut(pageText(t, q.page), "# "+q.heading+"\n")
		section, _, _ = strings.Cut(section, "\n## ")
		before, _, answered := strings.Cut(section, q.answer)
		if !answered {
			t.Errorf("%s %s has no section %q with %q", q.question, q.page, q.heading, q.answer)
		} else if words := len(strings.Fields(before)); words > maxWordsToAnswer {
			t.Errorf("%s The answer comes %d words after its heading in %s", q.question, words, q.page)
		}
	}
}

// firstPageFor returns the target of the first line of the index that has a link and the cue.
func firstPageFor(index, cue string) string {
	for line := range strings.Lines(index) {
		if m := link.FindStringSubmatch(line); m != nil && strings.Contains(line, cue) {
			return m[1]
		}
	}
	return ""
}

func pageText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repoRoot, "contrib/docs", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
