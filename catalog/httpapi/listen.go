package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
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

// Listen changes the addresses of the API, and binds those that it could not bind before. It returns the status of each
// address. Connections to an address that is given up stay. Listen must not be called before Start.
func (s *Server) Listen(addresses, tlsAddresses []string) []sockets.Status {
	s.listenMu.Lock()
	defer s.listenMu.Unlock()
	if s.closed {
		return nil
	}

	all := append(s.plain.set(addresses), s.secure.set(tlsAddresses)...)
	s.serveNew()
	return all
}

// listeners are the sockets of HTTP or of HTTPS.
type listeners struct {
	sockets.Group[*listener]
	addresses []string // all that are wanted
}

type listener struct {
	net.Listener
	served bool
}

func newListeners(protocol string, on sockets.Network, file SocketFile, limit *connLimit) *listeners {
	l := &listeners{}
	l.Protocol = protocol
	l.Network = on
	l.Close = func(ln *listener) { _ = ln.Close() } // a listener has nothing to flush
	l.Open = func(addr string) (*listener, error) {
		ln, err := listen(on, networkOf(addr, l.addresses), addr, file)
		if err != nil {
			return nil, err
		}

		return &listener{Listener: limit.wrap(ln)}, nil
	}

	return l
}

func (l *listeners) set(addresses []string) []sockets.Status {
	l.addresses = addresses
	return l.Set(addresses)
}

// bound returns the open sockets.
func (l *listeners) bound() []net.Listener {
	var all []net.Listener
	for _, ln := range l.All() {
		all = append(all, ln.Listener)
	}

	return all
}

// serveNew serves the listeners that are not served yet. The caller holds listenMu.
func (s *Server) serveNew() {
	for _, ln := range s.plain.All() {
		s.serveOn(ln, s.http.Serve)
	}
	for _, ln := range s.secure.All() {
		s.serveOn(ln, func(ln net.Listener) error { return s.http.ServeTLS(ln, "", "") })
	}
}

func (s *Server) serveOn(ln *listener, serve func(net.Listener) error) {
	if ln.served {
		return
	}
	ln.served = true

	s.serving.Go(func() {
		err := serve(ln.Listener)
		if !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.log.Error("http listener failed", "address", ln.Addr().String(), "error", err)
		}
	})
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
