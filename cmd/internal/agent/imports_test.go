package agent

import (
	"bufio"
	"bytes"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// mayImport lists, for every room, the rooms it may import. A room that is not
// listed does not exist; adding one means giving it a place here.
var mayImport = map[string][]string{
	"cmd/muster":               {"cmd/muster/cluster", "cmd/muster/run", "cmd/muster/services", "cmd/muster/resolver", "cmd/muster/snapshot", "cmd/muster/dns", "cmd/muster/acl", "cmd/muster/operator", "cmd/muster/tls", "cmd/muster/kv", "cmd/muster/console", "cmd/internal/agent", "cmd/internal/bundle", "cmd/internal/config", "cmd/internal/doctor", "probes/child", "cmd/internal/terminal", "cmd/internal/top", "catalog/client", "catalog/httpapi", "catalog/source/consul", "catalog/watch"},
	"cmd/internal/agent":       {"*"},
	"consensus/leader":         {"catalog", "catalog/acl", "catalog/zonekeys", "consensus", "consensus/gossip", "consensus/rpc"},
	"cmd/internal/config":      {"catalog", "catalog/acl", "catalog/client", "catalog/pkg/decode", "catalog/httpapi", "catalog/watch", "consensus/certs", "consensus/gossip", "dns"},
	"dns/balance":              {"catalog", "dns/siphash"},
	"dns/client":               {"dns"},
	"dns/cookie":               {"dns/siphash"},
	"dns/pathmtu":              {},
	"dns/ratelimit":            {},
	"dns/siphash":              {},
	"dns/dnssec":               {"catalog/zonekeys"},
	"dns/h2":                   {},
	"dns":                      {"catalog", "catalog/acl", "catalog/dynamic", "dns/balance", "dns/cookie", "dns/dnssec", "dns/h2", "dns/pathmtu", "dns/ratelimit", "dns/siphash", "dns/tsig", "dns/update", "dns/upstream", "metrics"},
	"dns/tsig":                 {"catalog/dynamic"},
	"dns/update":               {"catalog", "catalog/dynamic"},
	"dns/upstream":             {"catalog", "metrics"},
	"dns/transfer":             {"catalog", "catalog/dynamic", "dns", "metrics"},
	"dns/dnstest":              {"catalog", "dns"},
	"contrib/example/backend":  {},
	"contrib/bench/names":      {},
	"contrib/percentile":       {},
	"contrib/docs":             {},
	"contrib/test/replay":      {},
	"contrib/test/platforms":   {},
	"contrib/cluster/fleet":    {},
	"contrib/cluster/wire":     {},
	"contrib/cluster/chaos":    {"contrib/cluster/fleet", "contrib/percentile"},
	"contrib/cluster/lag":      {"contrib/cluster/fleet", "contrib/percentile"},
	"contrib/bench/fleet":      {"catalog", "catalog/archive", "consensus/gossip", "consensus/rpc", "consensus/transport", "contrib/bench/names", "contrib/cluster/fleet", "contrib/percentile"},
	"contrib/bench/load":       {"contrib/bench/names"},
	"contrib/bench/drop":       {"contrib/cluster/fleet", "contrib/percentile"},
	"contrib/bench/dns":        {"contrib/bench/names", "contrib/percentile"},
	"probes":                   {"catalog", "catalog/pkg/restartstate", "metrics", "probes/child"},
	"catalog/httpapi":          {"catalog", "catalog/acl", "catalog/archive", "catalog/pkg/decode", "catalog/dynamic", "catalog/httpapi/filter", "catalog/httpapi/ui", "catalog/zonekeys", "metrics"},
	"catalog/httpapi/ui":       {"contrib/docs"},
	"catalog/httpapi/filter":   {"catalog"},
	"catalog/client":           {"catalog", "catalog/acl", "catalog/httpapi", "catalog/zonekeys"},
	"consensus":                {"catalog", "consensus/disk", "metrics", "catalog/beat"},
	"consensus/disk":           {"catalog/pkg/atomicfile"},
	"consensus/rpc":            {"catalog", "catalog/acl", "catalog/view", "consensus/transport", "metrics"},
	"consensus/gossip":         {"catalog/pkg/atomicfile", "metrics", "catalog/beat"},
	"consensus/transport":      {},
	"consensus/certs":          {},
	"catalog/pkg/restartstate": {},
	"catalog/internal/rowjson": {},
	"catalog/local":            {"catalog", "catalog/acl", "catalog/pkg/atomicfile", "catalog/pkg/restartstate", "catalog/beat"},
	"catalog/source/consul":    {"catalog", "catalog/client"},
	"probes/remote":            {"catalog", "catalog/pkg/restartstate", "metrics"},
	"catalog/archive":          {"catalog", "catalog/pkg/atomicfile"},
	"catalog/source":           {},
	"catalog/source/docker":    {"catalog"},
	"catalog/watch":            {"catalog/pkg/atomicfile"},
	"probes/child":             {},
	"cmd/internal/doctor":      {"catalog", "catalog/archive", "catalog/pkg/atomicfile", "catalog/pkg/decode", "catalog/client", "catalog/httpapi", "cmd/internal/config", "cmd/internal/hostdns", "cmd/internal/terminal", "consensus/certs", "consensus/gossip"},
	"cmd/internal/bundle":      {"catalog/client", "catalog/httpapi", "cmd/internal/doctor"},
	"cmd/internal/hostdns":     {"catalog/pkg/atomicfile", "probes/child"},
	"cmd/internal/terminal":    {},
	"cmd/internal/top":         {"catalog/client", "catalog/httpapi", "cmd/internal/terminal"},
	"catalog/pkg/atomicfile":   {},
	"catalog/view":             {"catalog", "catalog/pkg/atomicfile", "catalog/zonekeys", "metrics", "catalog/beat"},
	"catalog/acl":              {"catalog/pkg/decode"},
	"catalog/pkg/decode":       {},
	"catalog/zonekeys":         {},
	"catalog":                  {"catalog/acl", "catalog/dynamic", "catalog/internal/packed", "catalog/internal/rowjson", "catalog/zonekeys"},
	"catalog/internal/packed":  {},
	"catalog/dynamic":          {},
	"metrics":                  {},
	"catalog/beat":             {},

	// The groups of commands, and what they share.
	"cmd/muster/console":             {"catalog/client", "catalog/pkg/decode", "cmd/internal/terminal", "probes/child"},
	"cmd/muster/console/consoletest": {"cmd/muster/console"},
	"cmd/muster/cluster":             {"cmd/muster/console", "catalog/client", "catalog/httpapi", "cmd/internal/doctor", "cmd/internal/terminal"},
	"cmd/muster/run":                 {"cmd/muster/console", "catalog/client", "catalog/httpapi", "catalog/watch", "cmd/internal/terminal", "probes/child"},
	"cmd/muster/services":            {"cmd/muster/console", "catalog/client", "catalog/httpapi", "cmd/internal/config", "cmd/internal/terminal"},
	"cmd/muster/kv":                  {"cmd/muster/console", "catalog/client", "catalog/httpapi"},
	"cmd/muster/tls":                 {"cmd/muster/console", "consensus/certs"},
	"cmd/muster/operator":            {"cmd/muster/console", "catalog/client", "catalog/httpapi"},
	"cmd/muster/acl":                 {"cmd/muster/console", "catalog/acl", "catalog/client"},
	"cmd/muster/dns":                 {"cmd/muster/console", "catalog/client", "catalog/httpapi", "catalog/zonekeys", "cmd/internal/hostdns"},
	"cmd/muster/snapshot":            {"cmd/muster/console", "catalog/archive", "cmd/internal/terminal"},
	"cmd/muster/resolver":            {"cmd/muster/console", "catalog/client", "cmd/internal/agent", "cmd/internal/hostdns", "cmd/internal/terminal"},
}

// soleImporters are libraries that one room keeps to itself.
var soleImporters = map[string]string{
	"github.com/miekg/dns":                "dns",
	"github.com/quic-go/quic-go":          "dns",
	"github.com/hashicorp/memberlist":     "consensus/gossip",
	"github.com/hashicorp/serf":           "consensus/gossip",
	"github.com/hashicorp/raft":           "consensus",
	"github.com/prometheus/client_golang": "metrics",
	"github.com/urfave/cli/v2":            "cmd/muster",
	"github.com/schollz/progressbar/v3":   "cmd/muster",
	"charm.land/bubbletea/v2":             "cmd/internal/top",
}

func TestImportOrder(t *testing.T) {
	for room, imports := range roomImports(t) {
		allowed, known := mayImport[room]
		if !known {
			t.Errorf("room %s has no place in the import order", room)
			continue
		}
		for _, imp := range imports {
			if inner, ours := strings.CutPrefix(imp, "muster/"); ours {
				if !slices.Contains(allowed, inner) && !slices.Contains(allowed, "*") {
					t.Errorf("%s imports %s", room, inner)
				}
				if inner == "cmd/muster" {
					t.Errorf("%s imports the main program", room)
				}
			}
			for library, owner := range soleImporters {
				if imp != library && !strings.HasPrefix(imp, library+"/") {
					continue
				}
				if room != owner && !strings.HasPrefix(room, owner+"/") {
					t.Errorf("%s imports %s, which belongs to %s", room, library, owner)
				}
			}
		}
	}
}

// roomImports asks the go command for what each package's product code imports.
func roomImports(t *testing.T) map[string][]string {
	t.Helper()
	cmd := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .Imports " "}}`, "muster/...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	rooms := map[string][]string{}
	for lines := bufio.NewScanner(bytes.NewReader(out)); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		rooms[strings.TrimPrefix(fields[0], "muster/")] = fields[1:]
	}
	if len(rooms) < 8 {
		t.Fatalf("go list found only %d rooms", len(rooms))
	}
	return rooms
}
