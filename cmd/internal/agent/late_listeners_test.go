package agent

import (
	"net"
	"os"
	"sync/atomic"
	"testing"

	"muster/catalog/pkg/sockets"
	"muster/contrib/testkit/testhost"
	"muster/dns/server"
)

// lateHost is this machine, which gets the address lateAddr when a test says so.
type lateHost struct {
	sockets.System
	has atomic.Bool
}

const lateAddr = "127.0.0.2"

// absentAddr takes the place of lateAddr until then. No host has it (RFC 5737).
const absentAddr = "203.0.113.77"

func (h *lateHost) Listen(network, address string) (net.Listener, error) {
	if address == lateAddr+":0" && !h.has.Load() {
		address = absentAddr + ":0"
	}

	return h.System.Listen(network, address)
}

func TestAddressThatComesLate(t *testing.T) {
	scenario(t)
	testhost.NeedAddrs(t, lateAddr)

	host := &lateHost{}
	a := setup{network: host, files: map[string]string{"a.json": `{"client_addr": "127.0.0.1 ` + lateAddr + `"}`}}.start(t)
	var stored atomic.Int32
	a.FollowDNSFiles(func(files []*os.File, _ error) {
		stored.Store(int32(len(files)))
		server.CloseFiles(files)
	})
	storedBefore := stored.Load()

	a.shows("/metrics", 200, "muster_config_missing_listeners 2")
	a.shows("/v1/agent/self", 200, "dns 127.0.0.2:0")
	a.logged("not listening yet", "http 127.0.0.2:0")
	if changed, err := a.Reload(); err != nil || changed != "nothing changed" {
		t.Errorf("a reload meanwhile: %q, %v", changed, err)
	}

	host.has.Store(true)
	a.shows("/metrics", 200, "muster_config_missing_listeners 0")

	if dns, http := a.DNSAddrs(), a.HTTPAddrs(); len(dns) != 2 || len(http) != 2 {
		t.Fatalf("DNS listens on %v and HTTP on %v, want two addresses each", dns, http)
	}
	reply, err := a.http.Get("http://" + a.HTTPAddrs()[1].String() + "/v1/health/live")
	if err != nil {
		t.Fatalf("HTTP on the late address: %v", err)
	}
	_ = reply.Body.Close()
	if stored.Load() <= storedBefore {
		t.Error("the late sockets are not kept for a restart")
	}
}
