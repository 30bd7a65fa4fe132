package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"muster/catalog/pkg/sockets"
)

const (
	unixScheme = "unix://"
	// socketMode keeps other users from using a unix socket.
	socketMode = 0o600
)

// SocketFile sets the owner and mode of a unix socket. Anyone who may write to the file may use the API.
type SocketFile struct {
	Mode     fs.FileMode // 0: 0600
	UID, GID *int        // nil: the user or group of the process
}

// listenAll binds every address, or none.
func listenAll(on sockets.Network, addresses []string, file SocketFile, limit *connLimit) ([]net.Listener, error) {
	var bound []net.Listener
	for _, addr := range addresses {
		ln, err := listen(on, networkOf(addr, addresses), addr, file)
		if err != nil {
			return nil, errors.Join(err, closeAll(bound))
		}
		bound = append(bound, limit.wrap(ln))
	}
	return bound, nil
}

// closeAll closes listeners. Some may be closed already.
func closeAll(listeners []net.Listener) error {
	var errs []error
	for _, ln := range listeners {
		if err := ln.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func addrs(listeners []net.Listener) []net.Addr {
	out := make([]net.Addr, len(listeners))
	for i, ln := range listeners {
		out[i] = ln.Addr()
	}
	return out
}

// networkOf returns the network to listen on. As in Consul, 0.0.0.0 also accepts IPv6, unless IPv6 addresses are listed
// too.
func networkOf(addr string, all []string) string {
	if strings.HasPrefix(addr, "0.0.0.0:") && slices.ContainsFunc(all, func(a string) bool { return strings.HasPrefix(a, "[") }) {
		return "tcp4"
	}
	return "tcp"
}

// listen binds "host:port" or "unix:///path".
func listen(on sockets.Network, network, addr string, file SocketFile) (net.Listener, error) {
	path, isUnix := strings.CutPrefix(addr, unixScheme)
	if !isUnix {
		return sockets.OrSystem(on).Listen(network, strings.TrimPrefix(addr, "[::]")) // without a host, it listens on all families that the system has
	}
	if err := removeDeadSocket(path); err != nil {
		return nil, err
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := file.apply(path); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return ln, nil
}

// apply sets the owner first and then the mode. Until then, no other user can write to the file.
func (f SocketFile) apply(path string) error {
	if f.UID != nil || f.GID != nil {
		if err := os.Lchown(path, orKeep(f.UID), orKeep(f.GID)); err != nil {
			return err
		}
	}
	return os.Chmod(path, cmp.Or(f.Mode.Perm(), socketMode))
}

// orKeep returns the ID, or -1, which makes chown keep the current one.
func orKeep(id *int) int {
	if id == nil {
		return -1
	}
	return *id
}

// removeDeadSocket removes the socket that a killed agent left behind. It refuses to remove other files, or a socket
// that is still in use.
func removeDeadSocket(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err == nil {
		return errors.Join(fmt.Errorf("socket %s is in use by another process", path), conn.Close())
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}
	return os.Remove(path)
}

// tooManyConns is sent to a connection over the limit, before any of it is read.
const tooManyConns = "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain; charset=utf-8\r\n" +
	"Connection: close\r\nContent-Length: 38\r\n\r\ntoo many connections from this address"

// connLimit counts the open connections of each source address.
type connLimit struct {
	max int // less than 1: no limit

	mu   sync.Mutex
	open map[netip.Addr]int
}

func newConnLimit(maxConns int) *connLimit {
	return &connLimit{max: maxConns, open: map[netip.Addr]int{}}
}

// wrap applies the limit to a listener. Sources without an IP address are not limited.
func (l *connLimit) wrap(ln net.Listener) net.Listener {
	if l.max < 1 {
		return ln
	}
	return &limitedListener{Listener: ln, limit: l}
}

func (l *connLimit) enter(a netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[a] >= l.max {
		return false
	}
	l.open[a]++
	return true
}

func (l *connLimit) leave(a netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open[a]--; l.open[a] == 0 {
		delete(l.open, a)
	}
}

type limitedListener struct {
	net.Listener
	limit *connLimit
}

// Accept returns the next connection whose source is under the limit.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		tcp, ok := conn.RemoteAddr().(*net.TCPAddr)
		if !ok {
			return conn, nil
		}
		source := tcp.AddrPort().Addr().Unmap().WithZone("")
		if l.limit.enter(source) {
			return &limitedConn{Conn: conn, leave: sync.OnceFunc(func() { l.limit.leave(source) })}, nil
		}
		reject(conn)
	}
}

// reject tells a client why it is disconnected. The response fits into a new socket's buffer, so this does not delay
// Accept.
func reject(conn net.Conn) {
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	_, _ = conn.Write([]byte(tooManyConns))
	_ = conn.Close()
}

type limitedConn struct {
	net.Conn
	leave func()
}

// Close closes the connection and frees its slot.
func (c *limitedConn) Close() error {
	c.leave()
	return c.Conn.Close()
}
