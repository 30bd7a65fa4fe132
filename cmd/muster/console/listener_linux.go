package console

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"muster/catalog/pkg/sockets"
	"muster/catalog/pkg/wait"
)

// peer is the other end of a connection within this host.
type peer struct {
	uid     int
	process func() string // returns its directory in /proc, or "" if this process cannot see it
}

// Users that run many programs. Root runs the proxies that publish the ports of containers. Nobody also stands for all
// users outside a user namespace.
const (
	root   = 0
	nobody = 65534
)

// checkListener returns an error unless the kernel shows that the other end of a connection is the agent.
func checkListener(ctx context.Context, conn net.Conn, dataDir string) error {
	p, err := peerOf(ctx, conn)
	if err != nil {
		return err
	}
	info, err := os.Stat(dataDir)
	if err != nil {
		return fmt.Errorf("the agent's user is not known: %w", err)
	}
	return p.check(dataDir, int(info.Sys().(*syscall.Stat_t).Uid))
}

// ListenerProcess returns the directory in /proc of the process at the other end of a connection within this host.
func ListenerProcess(ctx context.Context, conn net.Conn) (string, error) {
	p, err := peerOf(ctx, conn)
	if err != nil {
		return "", err
	}

	process := p.process()
	if process == "" {
		return "", errors.New("the listener is not among the visible processes")
	}
	return process, nil
}

// check accepts the owner of the data directory, who can read the agent's secrets anyway. That needs no access to the
// process, which may be in another PID namespace. A process of root or nobody must also be seen to run muster.
func (p peer) check(dataDir string, owner int) error {
	switch {
	case p.uid != owner && p.uid != root:
		return fmt.Errorf("the listener belongs to user %d, and the agent's directory %s to user %d", p.uid, dataDir, owner)
	case (p.uid == root || p.uid == nobody) && !runsMuster(p.process()):
		return fmt.Errorf("the listener is a program of user %d that is not seen to be muster", p.uid)
	}
	return nil
}

// runsMuster reports whether a process runs any release of this program, under any name.
func runsMuster(process string) bool {
	own, known := debug.ReadBuildInfo()
	if process == "" || !known || own.Main.Path == "" {
		return false
	}
	other, err := buildinfo.ReadFile(filepath.Join(process, "exe"))
	return err == nil && other.Main.Path == own.Main.Path
}

func peerOf(ctx context.Context, conn net.Conn) (peer, error) {
	if unix, is := conn.(*net.UnixConn); is {
		return unixPeer(unix)
	}
	return tcpPeer(ctx, conn.LocalAddr().(*net.TCPAddr).AddrPort(), conn.RemoteAddr().(*net.TCPAddr).AddrPort())
}

func unixPeer(conn *net.UnixConn) (peer, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return peer{}, err
	}
	var cred *syscall.Ucred
	failed := raw.Control(func(fd uintptr) {
		cred, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
	})
	if err := cmp.Or(failed, err); err != nil {
		return peer{}, fmt.Errorf("the listener's user is not known: %w", err)
	}
	return peer{int(cred.Uid), func() string { return fmt.Sprintf("/proc/%d", cred.Pid) }}, nil
}

const (
	// listTimeout is how long the kernel may take to list the other end of a connection.
	listTimeout = 5 * time.Second
	// acceptTimeout is how long a listener may take to accept a connection. It is as long as the wait for an answer,
	// and longer than systemd's watchdog. A unit ends its drain with one command when it starts. If that command gave
	// up on an agent that stalls for some seconds, the instance would stay drained.
	acceptTimeout = time.Minute
)

// noInode is the inode of a socket that waits to be accepted. It belongs to no process, and may show root as its owner.
const noInode = "0"

// tcpPeer finds the other end of this very connection, because the port may have a new listener since the dial. That end
// has an owner only after the listener has accepted it.
func tcpPeer(ctx context.Context, local, remote netip.AddrPort) (peer, error) {
	if err := checkLocal(remote.Addr()); err != nil {
		return peer{}, err
	}

	began := time.Now()
	lastListed := began
	backoff := wait.Backoff{Min: time.Millisecond, Max: 200 * time.Millisecond}
	for time.Since(lastListed) < listTimeout && time.Since(began) < acceptTimeout {
		other, found, err := findSocket(remote, local)
		switch {
		case err != nil:
			return peer{}, fmt.Errorf("the listener's user is not known: %w", err)
		case found && other.inode != noInode:
			return peer{other.uid, func() string { return holderOf(other.inode) }}, nil
		case found:
			lastListed = time.Now()
		}

		if err := wait.Sleep(ctx, backoff.Next()); err != nil {
			return peer{}, err
		}
	}

	waited := time.Since(began).Round(time.Second)
	return peer{}, fmt.Errorf("no program on this host has accepted the connection in %v", waited)
}

// checkLocal returns an error for the address of another host, whose sockets this kernel never lists.
func checkLocal(addr netip.Addr) error {
	local, err := sockets.IsHostAddr(addr)
	if err != nil {
		return fmt.Errorf("the addresses of this host are not known: %w", err)
	}
	if !local {
		return errors.New("the listener is on another host")
	}
	return nil
}
