package switchover

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
)

func TestATokenGoesOnlyToAProcessOfTheUnit(t *testing.T) {
	for cgroup, want := range map[string]bool{
		"0::/system.slice/consul.service\n":                                        true,
		"2:cpu:/\n1:name=systemd:/machine.slice/box/system.slice/consul.service\n": true,
		"0::/system.slice/consul.service/worker\n":                                 true,
		"0::/system.slice/not-consul.service\n":                                    false,
		"0::/user.slice/user-7.slice/user@7.service/app.slice/consul.service\n":    false,
	} {
		process := t.TempDir()
		if err := os.WriteFile(filepath.Join(process, "cgroup"), []byte(cgroup), 0o600); err != nil {
			t.Fatal(err)
		}
		var arrived atomic.Bool
		listener := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			arrived.Store(r.Header.Get("X-Consul-Token") == "secret")
		}))

		system := Linux{PeerProcess: func(context.Context, net.Conn) (string, error) { return process, nil }}
		api, err := system.Connect(listener.URL, "consul.service", "secret")
		if err != nil {
			t.Fatal(err)
		}
		err = api.Ready(t.Context())
		api.Close()
		listener.Close()

		if arrived.Load() != want || (err == nil) != want {
			t.Errorf("%q: the token has arrived: %t, with the error %v; want %t", cgroup, arrived.Load(), err, want)
		}
	}
}
