package fdstore

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"muster/contrib/testkit/testhost"
)

func TestMessages(t *testing.T) {
	s := Store{Socket: filepath.Join(testhost.SocketDir(t), "s"), Name: "dns"}
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: s.Socket})
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	if err := s.Add(slices.Repeat([]*os.File{os.Stderr}, maxFiles+2)); err != nil {
		t.Fatal(err)
	}
	if err := s.Clear(); err != nil {
		t.Fatal(err)
	}
	const add = "FDSTORE=1\nFDPOLL=0\nFDNAME=dns"
	for _, want := range []struct {
		state string
		files int
	}{{add, maxFiles}, {add, 2}, {"FDSTOREREMOVE=1\nFDNAME=dns", 0}} {
		state, control := make([]byte, 100), make([]byte, 4096)
		n, size, _, _, err := manager.ReadMsgUnix(state, control)
		if err != nil {
			t.Fatal(err)
		}
		var fds []int
		if messages, _ := unix.ParseSocketControlMessage(control[:size]); len(messages) > 0 {
			fds, _ = unix.ParseUnixRights(&messages[0])
		}
		for _, fd := range fds {
			_ = unix.Close(fd)
		}
		if string(state[:n]) != want.state || len(fds) != want.files {
			t.Errorf("%q with %d files, want %+v", state[:n], len(fds), want)
		}
	}
}
