package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/source/docker"
	"muster/cmd/muster/console"
)

func (s *commandSet) containerProxyCommand() *cli.Command {
	return &cli.Command{
		Name:  "containers-door",
		Usage: "let an agent without privileges watch the container engine",
		Description: "Anyone who can open a container engine's socket has root access to its host, so the agent should not be able to.\n" +
			"This command runs as root, or as a user who can open that socket, and gives the agent a read-only socket instead.\n" +
			"It passes on only GET requests for the list of containers, for a single container, and for events. From the replies,\n" +
			"it removes all environment variables and labels except those that begin with SERVICE_.\n" +
			"The new socket belongs to the group as which the command runs. The unit muster-containers runs this command.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "engine", Usage: "`SOCKET` of the engine", DefaultText: "that of Docker, else that of Podman"},
			&cli.StringFlag{Name: "socket", Usage: "`SOCKET` to make for the agent", Value: docker.EngineSockets[0]},
		},
		Action: s.containerProxy,
	}
}

func (s *commandSet) containerProxy(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	sockets, at := docker.EngineSockets[1:], c.String("socket")
	if engine := c.String("engine"); engine != "" {
		sockets = []string{engine}
	}
	ln, err := listenProxySocket(at)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	log := slog.New(slog.NewTextHandler(s.Stderr, nil))
	engine := docker.NewEngine(sockets...)
	proxy := docker.Proxy(engine, log)
	defer engine.Close()
	server := &http.Server{
		Handler: proxy, ReadHeaderTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10,
		BaseContext: func(net.Listener) context.Context { return ctx }, // ends event streams when the command ends
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	log.Info("serving the container engine's read-only API", "socket", at)
	if err := server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// listenProxySocket listens on a Unix socket that only the owner and the group can open. It replaces a stale socket.
func listenProxySocket(path string) (net.Listener, error) {
	if conn, err := net.Dial("unix", path); err == nil {
		conn.Close()
		return nil, fmt.Errorf("%s: another program is listening on this socket", path)
	}
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == os.ModeSocket {
		if err := os.Remove(path); err != nil {
			return nil, err
		}
	}
	// Listen under a temporary name, so that the mode is set before anyone can find the socket.
	tempPath := filepath.Join(filepath.Dir(path), fmt.Sprintf(".%s.%d", filepath.Base(path), os.Getpid()))
	ln, err := net.ListenUnix("unix", &net.UnixAddr{Name: tempPath, Net: "unix"})
	if err != nil {
		return nil, err
	}
	ln.SetUnlinkOnClose(false)
	if err := errors.Join(os.Chmod(tempPath, 0o660), os.Rename(tempPath, path)); err != nil {
		return nil, errors.Join(err, ln.Close(), os.Remove(tempPath))
	}
	return ln, nil
}
