package console

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/client"
	"muster/contrib/testkit/testhost"
)

func TestWhoIsTheAgent(t *testing.T) {
	other := exec.CommandContext(t.Context(), "sleep", "600")
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Wait() }) // the end of the test kills it
	muster, proxy, hidden := "/proc/self", fmt.Sprintf("/proc/%d", other.Process.Pid), ""
	for _, row := range []struct {
		name       string
		uid, owner int
		process    string
		refusal    string
	}{
		{"the package's service", 990, 990, muster, ""},
		{"the agent in another PID namespace", 990, 990, hidden, ""},
		{"root runs the agent", root, root, muster, ""},
		{"root runs the package's agent by hand", root, 990, muster, ""},
		{"another user's agent", 1000, 990, muster, "belongs to user 1000"},
		{"a user beside root's agent", 1000, root, muster, "belongs to user 1000"},
		{"a port that a container publishes", root, root, proxy, "not seen to be muster"},
		{"root in another PID namespace", root, 990, hidden, "not seen to be muster"},
		{"users outside the user namespace", nobody, nobody, hidden, "not seen to be muster"},
	} {
		err := peer{row.uid, func() string { return row.process }}.check("/data", row.owner)
		if (err == nil) != (row.refusal == "") || !strings.Contains(fmt.Sprint(err), row.refusal) {
			t.Errorf("%s: %v, want %q", row.name, err, row.refusal)
		}
	}
}

func TestOnlyAnAcceptedSocketHasAnOwner(t *testing.T) {
	agent, command := netip.MustParseAddrPort("127.0.0.1:8500"), netip.MustParseAddrPort("127.0.0.1:40000")
	names := strings.NewReplacer("AGENT6", spellings(agent)[1], "COMMAND6", spellings(command)[1], "AGENT", spellings(agent)[0], "COMMAND", spellings(command)[0])
	for line, want := range map[string]string{
		"0: AGENT COMMAND 01 0:0 0:0 0 990 0 77":       "77",
		"0: AGENT6 COMMAND6 01 0:0 0:0 0 990 0 77":     "77",
		"0: AGENT COMMAND 01 0:0 0:0 0 0 0 0":          noInode, // waits to be accepted
		"0: AGENT COMMAND 08 0:0 0:0 0 990 0 77":       "",      // of an earlier connection
		"0: COMMAND AGENT 01 0:0 0:0 0 0 0 78":         "",      // the command's own end
		"0: AGENT 00000000:0000 0A 0:0 0:0 0 990 0 76": "",      // listens
	} {
		uid, inode, found := establishedSocket(names.Replace(line), agent, command)
		if inode != want || found != (want != "") || (want == "77" && uid != 990) {
			t.Errorf("%s: user %d, inode %q, found %t", line, uid, inode, found)
		}
	}
}

func TestACommandWaitsForAnAgentThatStalls(t *testing.T) {
	for _, row := range []struct {
		name     string
		stall    time.Duration
		accepted bool
	}{
		{"a stall that the watchdog allows", 30 * time.Second, true},
		{"a listener that never accepts", time.Hour, false},
	} {
		t.Run(row.name, func(t *testing.T) {
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer ln.Close()

			conn, err := net.Dial("tcp", ln.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			synctest.Test(t, func(t *testing.T) {
				result := make(chan error, 1)
				go func() {
					_, err := peerOf(t.Context(), conn)
					result <- err
				}()

				time.Sleep(row.stall)
				accepted, err := ln.Accept()
				if err != nil {
					t.Fatal(err)
				}
				defer accepted.Close()

				if err := <-result; (err == nil) != row.accepted {
					t.Errorf("the search for the listener ends with the error %v", err)
				}
			})
		})
	}
}

// This process is the listener. It is the agent if its user owns the data directory.
func TestTheHostsTokenGoesOnlyToItsAgent(t *testing.T) {
	for _, row := range []struct {
		network, listen string
		agent, named    bool
		want            string
	}{
		{"tcp", "127.0.0.1:0", true, false, "got secret."},
		{"tcp", "127.0.0.1:0", true, true, "got secret."},
		{"unix", filepath.Join(testhost.SocketDir(t), "s"), true, true, "got secret."},
		{"tcp", "127.0.0.1:0", false, false, "nothing was sent, because"},
		{"tcp", "127.0.0.1:0", false, true, "got .\nNo token was sent, because"},
	} {
		ln, err := net.Listen(row.network, row.listen)
		if err != nil {
			t.Fatal(err)
		}
		srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, "got "+r.Header.Get("X-Consul-Token")+".")
		})}
		go func() { _ = srv.Serve(ln) }()
		defer srv.Close()

		own := &ownToken{configDir: t.TempDir(), addressNamed: row.named}
		dataDir := map[bool]string{true: own.configDir, false: own.configDir + "/missing"}[row.agent]
		for name, text := range map[string]string{ManagementTokenFile: "secret\n", SettingsFile: fmt.Sprintf(`{"data_dir": %q}`, dataDir)} {
			path := filepath.Join(own.configDir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		agent, err := client.New(client.Config{Addr: map[string]string{"unix": "unix://"}[row.network] + ln.Addr().String(), TokenFor: own.tokenFor})
		if err != nil {
			t.Fatal(err)
		}
		defer agent.Close()
		answer, err := agent.Raw(t.Context(), "/", nil, 100)
		if got := fmt.Sprintf("%s%s %v", answer.Body, own.hint(""), err); !strings.Contains(got, row.want) {
			t.Errorf("%+v: %s", row, got)
		}
	}
}
