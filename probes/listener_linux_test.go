package probes

import (
	"net"
	"net/http"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/health"

	"muster/catalog"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// listenShared listens with SO_REUSEPORT. It skips the test without IPv6 or sock_diag.
func listenShared(t testing.TB, network, address string) net.Listener {
	t.Helper()
	if strings.HasPrefix(address, "[") {
		l, err := net.Listen("tcp6", "[::1]:0")
		if err != nil {
			t.Skipf("no IPv6: %v", err)
		}
		l.Close()
	}
	shared := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		c.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
		return err
	}}
	l, err := shared.Listen(t.Context(), network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	table := newSocketTable()
	defer table.close()
	if err := table.lookup([]netip.AddrPort{addrOf(l)}, make([]socketID, 1)); err != nil {
		t.Skipf("no sock_diag: %v", err)
	}
	return l
}

func addrOf(l net.Listener) netip.AddrPort { return netip.MustParseAddrPort(l.Addr().String()) }

// The interval is an hour, so only the watch can change the status.
func TestClosedListenerIsNoticed(t *testing.T) {
	slow(t)
	for _, c := range []struct {
		name, network, host string
		def                 catalog.CheckDefinition
	}{
		{"tcp", "tcp4", "127.0.0.1", catalog.CheckDefinition{TCP: "127.0.0.1:PORT"}},
		{"http", "tcp4", "127.0.0.1", catalog.CheckDefinition{HTTP: "http://127.0.0.1:PORT/"}},
		{"grpc", "tcp4", "127.0.0.1", catalog.CheckDefinition{GRPC: "127.0.0.1:PORT"}},
		{"localhost", "tcp4", "127.0.0.1", catalog.CheckDefinition{HTTP: "http://localhost:PORT/"}},
		{"no host", "tcp4", "127.0.0.1", catalog.CheckDefinition{TCP: ":PORT"}},
		{"grpc without a host", "tcp4", "127.0.0.1", catalog.CheckDefinition{GRPC: ":PORT"}},
		{"wildcard", "tcp4", "0.0.0.0", catalog.CheckDefinition{TCP: "127.0.0.1:PORT"}},
		{"IPv6", "tcp6", "[::1]", catalog.CheckDefinition{TCP: "[::1]:PORT"}},
		{"dual stack by IPv4", "tcp", "[::]", catalog.CheckDefinition{TCP: "127.0.0.1:PORT"}},
		{"dual stack by IPv6", "tcp", "[::]", catalog.CheckDefinition{TCP: "[::1]:PORT"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			serve := func(port string) net.Listener {
				l := listenShared(t, c.network, c.host+":"+port)
				if c.def.GRPC != "" {
					serveGRPCAt(t, l, health.NewServer())
				} else {
					go http.Serve(l, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
				}
				return l
			}
			l := serve("0")
			_, port, _ := net.SplitHostPort(l.Addr().String())
			def := c.def
			def.ID, def.Interval = "c", time.Hour
			for _, target := range []*string{&def.TCP, &def.HTTP, &def.GRPC} {
				*target = strings.Replace(*target, "PORT", port, 1)
			}
			r := newRunner(t, &recorder{}, nil, func(c *Config) { c.MaxInitialDelay, c.WatchListeners = 1, true })
			r.Reconcile([]catalog.CheckDefinition{def}, nil)
			await := func(status catalog.Status, listener catalog.ListenerState) {
				t.Helper()
				testwait.Until(t, string(status)+" and "+string(listener), func() bool { return r.check("c").current().status == status && r.Listener("c") == listener })
			}
			await(catalog.Passing, catalog.ListenerWatched)
			l.Close()
			await(catalog.Critical, catalog.ListenerClosed)
			serve(port)
			await(catalog.Passing, catalog.ListenerWatched)
		})
	}
}

func TestSockDiag(t *testing.T) {
	testhost.NeedAddrs(t, "127.0.33.1")

	table := newSocketTable()
	defer table.close()
	var sockets []net.Listener
	var addresses []netip.AddrPort
	for i := range 3 * diagBatch {
		l := listenShared(t, "tcp4", netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 33, byte(1 + i)}), 0).String())
		sockets, addresses = append(sockets, l), append(addresses, addrOf(l))
	}
	listenShared(t, "tcp4", addresses[0].String()) // keeps the first port open
	for i := 0; i < len(sockets); i += 3 {
		sockets[i].Close()
	}
	ids := make([]socketID, len(addresses))
	if err := table.lookup(addresses, ids); err != nil {
		t.Fatal(err)
	}
	seen := map[socketID]bool{}
	for i, id := range ids {
		if open := i == 0 || i%3 != 0; open != (id != 0) || open && seen[id] {
			t.Errorf("%v: socket %d, open: %t", addresses[i], id, open)
		}
		seen[id] = true
	}
}

func BenchmarkLookupOf100Listeners(b *testing.B) {
	table := newSocketTable()
	defer table.close()
	addresses, ids := make([]netip.AddrPort, 100), make([]socketID, 100)
	for i := range addresses {
		addresses[i] = addrOf(listenShared(b, "tcp4", "127.0.0.1:0"))
	}
	for b.Loop() {
		if err := table.lookup(addresses, ids); err != nil {
			b.Fatal(err)
		}
	}
}
