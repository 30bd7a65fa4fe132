package doctor

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"muster/catalog/client"
	"muster/cmd/internal/tools/hostdns"
)

// absentAgent returns a client for an address where nothing listens.
func absentAgent(t *testing.T) *client.Client {
	agent, err := client.New(client.Config{Dial: func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}})
	if err != nil {
		t.Fatal(err)
	}
	return agent
}

// configDirWith returns a directory with one config file, which has these keys.
func configDirWith(t *testing.T, keys string) string {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte("{"+keys+"}"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDoctorFindsTheAgentByItsFiles(t *testing.T) {
	for status, want := range map[int]string{
		http.StatusOK:        "other commands need -http-addr http://127.0.0.1:",
		http.StatusForbidden: "it runs, but refuses the request",
		http.StatusNotFound:  "a program listens at http://127.0.0.1:",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, "{}")
		}))
		defer server.Close()

		dir := configDirWith(t, fmt.Sprintf(`"bind_addr": "127.0.0.1", "data_dir": %q, "ports": {"http": %d}`,
			t.TempDir(), server.Listener.Addr().(*net.TCPAddr).Port))
		connect := func(addr string) (*client.Client, error) { return client.New(client.Config{Addr: addr}) }

		target, err := Locate(t.Context(), Target{Agent: absentAgent(t), Paths: []string{dir}, Timeout: defaultTimeout}, connect)
		if err != nil {
			t.Fatal(err)
		}
		defer target.Agent.Close()

		info := collectInfo(t.Context(), target)
		got := fmt.Sprint(checkAgent(t.Context(), &info), checkPorts(t.Context(), &info))
		if !strings.Contains(got, want) || strings.Contains(got, "Start it") || strings.Contains(got, "Stop that") {
			t.Errorf("status %d: %s; want %q, and no advice to start or stop anything", status, got, want)
		}
	}
}

func TestOnlyAddressesOfThisHostAreTried(t *testing.T) {
	got := ownURLs("http", []string{"tcp://[2001:db8::dead]:1", "tcp://127.0.0.2:2", "tcp://0.0.0.0:3", "unix:///run/m"})

	want := []string{"http://127.0.0.2:2", "http://127.0.0.1:3", "unix:///run/m"}
	if !slices.Equal(got, want) {
		t.Errorf("doctor tries %q, want %q", got, want)
	}
}

func TestAnotherProgramAtTheAgentsAddressIsAConflict(t *testing.T) {
	at := netip.MustParseAddrPort("10.0.0.1:8500")

	for program, want := range map[string]Level{"muster": Skip, "python3": Fail} {
		holder := hostdns.Listener{Protocol: "tcp", Addr: at, PID: 7, Program: program}
		if got := evaluateUnaskedPorts([]port{{"ports.http", "tcp", at}}, []hostdns.Listener{holder}); got[0].Level != want {
			t.Errorf("%s holds the port: got %v, want %v", program, got, want)
		}
	}
}
