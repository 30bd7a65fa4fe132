package manual

import (
	"io/fs"
	"slices"
	"strings"
	"sync"
	"testing"

	"muster/contrib/docs"
)

// If a query fails here, first give its section the words that people search for.
func TestRealQueriesFindTheirSection(t *testing.T) {
	const worstRank = 3

	tests := []struct{ query, want string }{
		{"How do I set up a three node cluster?", "start.md#start-a-secure-cluster"},
		{"Which ports must I open in the firewall?", "reference/cluster.md#ports"},
		{"How do I turn on TLS?", "run/encryption.md#encryption-and-tls"},
		{"No cluster leader", "fix/runbook.md#musternoleader"},
		{"disk full", "fix/runbook.md#musterdiskfull"},
		{"MusterDiskFull", "fix/runbook.md#musterdiskfull"},
		{"403 (ACL not found)", "fix/runbook.md#permission-denied-403"},
		{"bind: address already in use", "fix/runbook.md#the-agent-does-not-start"},
		{"-retry-join", "reference/configuration.md#joining"},
		{"dns_config.service_ttl", "use/lookups.md#set-a-ttl"},
		{"DeregisterCriticalServiceAfter", "reference/definitions.md#checks"},
		{"load balancing", "use/lookups.md#spread-the-load"},
		{"downgrade", "run/upgrades.md#roll-back"},
		{"central DNS", "use/without-agent.md#connect-a-central-dns-server"},
		{"delegate", "use/without-agent.md#delegate-the-domain-with-ns-records"},
		{"forwarder", "use/without-agent.md#use-the-agents-as-forwarders"},
		{"Windows", "use/without-agent.md#a-conditional-forwarder-in-windows-or-a-cloud"},
		{"semaphore", "reference/commands.md#lock"},
	}

	for _, test := range tests {
		best := bestSections(t, test.query, worstRank)
		if !slices.Contains(best, test.want) {
			t.Errorf("%q finds %q, want %s among them", test.query, best, test.want)
		}
	}
}

// Several sections mention each of these subjects, but only one has the recommended recipe.
func TestRecommendedSectionsComeFirst(t *testing.T) {
	tests := []struct{ query, want string }{
		{"RDS", "use/databases.md#use-a-managed-database-such-as-rds"},
		{"managed database", "use/databases.md#use-a-managed-database-such-as-rds"},
		{"Alertmanager", "use/monitoring.md#get-notified-with-alertmanager"},
		{"cron", "use/keys-and-locks.md#run-a-cron-job-on-one-host"},
		{"canary", "use/maintenance.md#canary-and-blue-green-deployments"},
		{"blue green", "use/maintenance.md#canary-and-blue-green-deployments"},
		{"disk space check", "use/monitoring.md#alert-without-taking-anything-out-of-dns"},
		{"config file template", "use/lookups.md#fill-in-a-config-file-template"},
		{"what happens when all instances fail", "use/services.md#when-all-instances-fail-together"},
		{"remove a dead host", "run/hosts.md#revoke-a-host"},
		{"remove dead node", "run/hosts.md#revoke-a-host"},
		{"delete host", "run/hosts.md#revoke-a-host"},
		{"token for a developer", "run/access.md#use-the-command-and-the-ui-from-a-laptop"},
		{"send 5% of traffic", "use/maintenance.md#canary-and-blue-green-deployments"},
		{"list all services", "use/services.md#list-all-services"},
	}

	for _, test := range tests {
		best := bestSections(t, test.query, 1)
		if !slices.Contains(best, test.want) {
			t.Errorf("%q finds %q first, want %s", test.query, best, test.want)
		}
	}
}

var shippedBook = sync.OnceValues(func() (*book, error) { return readBook(docs.Files) })

// bestSections searches the shipped manual, and returns the links of at most n results, the best first.
func bestSections(t *testing.T, query string, n int) []string {
	t.Helper()

	b, err := shippedBook()
	if err != nil {
		t.Fatal(err)
	}
	results, err := search(b.sections, query)
	if err != nil {
		t.Fatal(err)
	}

	var best []string
	for _, r := range results[:min(len(results), n)] {
		best = append(best, r.Section.Page.Path+"#"+r.Section.ID)
	}
	return best
}

func TestDiagramsAreServed(t *testing.T) {
	diagrams, err := fs.Glob(docs.Files, "diagrams/*")
	if err != nil || len(diagrams) == 0 {
		t.Fatalf("there are no diagrams: %v", err)
	}
	h := Handler(docs.Files, false)

	for _, name := range diagrams {
		w := get(h, name)
		if w.Header().Get("Content-Type") != "image/svg+xml" || !strings.HasPrefix(w.Body.String(), "<svg") {
			t.Errorf("%s: %v\n%s", name, w.Header(), w.Body)
		}
		if strings.Contains(w.Body.String(), "style") {
			t.Errorf("%s has inline styles, which the content security policy blocks", name)
		}
	}
}

func TestTheSidebarListsOnlyWholePages(t *testing.T) {
	b, err := shippedBook()
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range b.chapters {
		for _, l := range c.Links {
			if strings.Contains(l.Target, "#") {
				t.Errorf("the chapter %q lists the section %s", c.Title, l.Target)
			}
		}
	}
}
