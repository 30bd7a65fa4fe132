package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"muster/cmd/internal/hostaddr"
	"muster/cmd/internal/hostaddr/hosttest"
)

// The agent had 10.0.0.5 on eth0, and knows a server at 10.0.0.1. Now its host has only 10.1.0.5 on ens5.
func TestNamesToJoinAfterAMove(t *testing.T) {
	for _, c := range []struct {
		name, join string
		servers    string // the addresses of the name "servers"
		want       string
	}{
		{"the others are behind a router", "servers", "10.3.0.5 10.1.0.5 10.2.0.5", "asks [10.0.0.1:8301 10.2.0.5:8301 10.3.0.5:8301]"},
		{"the others are in its subnet", "servers", "10.1.0.5 10.1.0.6", "takes 10.1.0.5"},
		{"an earlier name is gone", "gone servers:9301", "10.2.0.5", "asks [10.0.0.1:8301 10.2.0.5:9301]"},
		{"it is the only server", "servers", "10.1.0.5", "asks [10.1.0.5:8301 10.0.0.1:8301]"},
		{"only its own name resolves", "gone servers", "10.1.0.5", "asks [10.0.0.1:8301]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			if err := (hostaddr.Record{Own: netip.MustParsePrefix("10.0.0.5/24"), Link: "eth0"}).Save(dir); err != nil {
				t.Fatal(err)
			}

			host := hosttest.Parse("ens5=10.1.0.5/24,leased,gateway")
			host.Names = map[string][]netip.Addr{}
			for text := range strings.FieldsSeq(c.servers) {
				host.Names["servers"] = append(host.Names["servers"], netip.MustParseAddr(text))
			}

			flags := map[string]any{"data_dir": dir, "node_name": "n1", "retry_join": strings.Fields("10.0.0.1 " + c.join)}
			cfg, err := LoadOptions{Host: host, Flags: flags}.Load(ReadFiles(nil))
			if err != nil {
				t.Fatal(err)
			}

			got := fmt.Sprint("takes ", cfg.AddrChoice.Addr)
			if trial := cfg.AddrChoice.Trial; trial != nil {
				got = fmt.Sprint("asks ", trial.Peers)
			}
			if got != c.want {
				t.Errorf("the agent %s, want: %s", got, c.want)
			}
		})
	}
}
