package main

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"muster/cmd/internal/fdstore"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

const clearMessage = "FDSTOREREMOVE=1\nFDNAME=muster-dns"

// fakeManager returns the path of a socket for NOTIFY_SOCKET, and a function that returns the first message that the
// socket has got so far, or "".
func fakeManager(t *testing.T) (path string, firstMessage func() string) {
	t.Helper()
	addr := &net.UnixAddr{Name: filepath.Join(testhost.SocketDir(t), "s"), Net: "unixgram"}
	conn, err := net.ListenUnixgram("unixgram", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	return addr.Name, func() string {
		t.Helper()
		if _, err := conn.WriteToUnix(nil, addr); err != nil { // an empty message, so that the read never waits
			t.Fatal(err)
		}

		message := make([]byte, 4096)
		n, _, err := conn.ReadFromUnix(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(message[:n])
	}
}

func TestAStoppedAgentYieldsPort53(t *testing.T) {
	for _, row := range []struct {
		name    string
		sockets dnsSockets
		enabled bool
		want    string
	}{
		{"the socket unit was just enabled", dnsSockets{hasPort53: true}, true, clearMessage},
		{"the socket unit is not enabled", dnsSockets{hasPort53: true}, false, ""},
		{"the agent has another port", dnsSockets{}, true, ""},
		{"the socket unit has the port already", dnsSockets{hasPort53: true, managed: []*os.File{os.Stdin}}, true, ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			manager, firstMessage := fakeManager(t)
			row.sockets.store = fdstore.Store{Socket: manager, Name: storedName}

			link := filepath.Join(t.TempDir(), "muster-dns.socket")
			if row.enabled {
				if err := os.Symlink("unit", link); err != nil {
					t.Fatal(err)
				}
			}

			if err := row.sockets.yieldToSocketUnit(link); err != nil {
				t.Fatal(err)
			}
			if got := firstMessage(); got != row.want {
				t.Errorf("systemd gets %q, want %q", got, row.want)
			}
		})
	}
}

func TestAWrongFlagLeavesNoQueryWaiting(t *testing.T) {
	t.Parallel()
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()

	file, err := socket.File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	client, err := mdns.Dial("udp", socket.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	if err := client.WriteMsg(new(mdns.Msg).SetQuestion("web.service.consul.", mdns.TypeA)); err != nil {
		t.Fatal(err)
	}

	muster := binary(t) // the build can take longer than the wait below

	// The program reads for a fixed time, which a busy machine can miss. systemd then starts it again, as this does.
	eventually(t, "SERVFAIL for the query that waits", func() (bool, string) {
		manager, firstMessage := fakeManager(t)
		cmd := exec.Command("sh", "-c", `LISTEN_PID=$$ exec "$0" agent -no-such-flag`, muster)
		cmd.Env = append(os.Environ(), "LISTEN_FDS=1", "LISTEN_FDNAMES="+storedName, "NOTIFY_SOCKET="+manager)
		cmd.ExtraFiles = []*os.File{file}

		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != 2 {
			t.Fatalf("muster.service expects status 2 for a wrong flag, and gets %v: %s", err, out)
		}
		if got := firstMessage(); got != clearMessage {
			t.Fatalf("systemd gets %q, and keeps the stored sockets open", got)
		}

		if err := client.SetReadDeadline(time.Now().Add(testwait.Timeout / 10)); err != nil {
			t.Fatal(err)
		}
		reply, err := client.ReadMsg()
		if err != nil {
			return false, err.Error()
		}
		return reply.Rcode == mdns.RcodeServerFailure, reply.String()
	})
}
