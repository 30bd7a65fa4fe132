package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/internal/agent"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
	"muster/dns/dnstest"
)

// fakeDaemon records the calls that it gets, and can be slow to stop.
type fakeDaemon struct {
	calls     []string
	reload    error
	closeTime time.Duration
	done      chan struct{}
	drainTime time.Duration
}

func (d *fakeDaemon) LeaveTime() time.Duration { return d.drainTime }

func (d *fakeDaemon) Reload() (string, error) {
	d.calls = append(d.calls, "reload")
	return "", d.reload
}

func (d *fakeDaemon) Leave(ctx context.Context) error {
	d.calls = append(d.calls, "leave")
	if d.drainTime > 0 {
		<-time.After(d.drainTime)
		return ctx.Err()
	}
	return errors.New("no leader")
}

func (d *fakeDaemon) StatusLine() (string, error) { return "well", nil }

func (d *fakeDaemon) Done() <-chan struct{} { return d.done }

func (d *fakeDaemon) Close() error {
	d.calls = append(d.calls, "close")
	<-time.After(d.closeTime) // virtual time
	select {
	case <-d.done:
		return errors.New("disk broken")
	default:
		return nil
	}
}

func TestSupervise(t *testing.T) {
	for _, tc := range []struct {
		name    string
		starts  time.Duration
		signals []os.Signal // one second apart
		ends    bool        // the daemon exits without a signal
		stops   time.Duration
		reload  error
		did     string
		logged  string
		err     string
	}{
		{name: "SIGTERM stops", signals: []os.Signal{syscall.SIGTERM}, stops: 9 * time.Second, did: "close", logged: "signal=terminated"},
		{name: "a signal that leaves", signals: []os.Signal{os.Interrupt}, did: "leave close", logged: `error="no leader"`},
		{name: "SIGHUP reloads", signals: []os.Signal{syscall.SIGHUP, syscall.SIGTERM}, did: "reload close"},
		{name: "a reload that fails", signals: []os.Signal{syscall.SIGHUP, syscall.SIGTERM}, reload: errors.New("a.json:1:2\nb.json:3:4"),
			did: "reload close"},
		{name: "SIGHUP while stopping", signals: []os.Signal{syscall.SIGTERM, syscall.SIGHUP}, stops: 5 * time.Second, did: "close"},
		{name: "a second signal", signals: []os.Signal{syscall.SIGTERM, os.Interrupt}, stops: time.Minute, did: "close", err: "by a second signal"},
		{name: "too slow", signals: []os.Signal{syscall.SIGTERM}, stops: time.Minute, did: "close", err: "did not stop within 10s"},
		{name: "signals while starting", starts: 5 * time.Second, signals: []os.Signal{syscall.SIGHUP, syscall.SIGTERM}, did: "reload close"},
		{name: "two signals while starting", starts: time.Minute, signals: []os.Signal{syscall.SIGTERM, os.Interrupt}, err: "by a second signal"},
		{name: "cannot go on", ends: true, did: "close", err: "disk broken"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &fakeDaemon{closeTime: tc.stops, reload: tc.reload, done: make(chan struct{})}
				if tc.ends {
					close(d.done)
				}
				signals := make(chan os.Signal, 1)
				go func() {
					for _, s := range tc.signals {
						<-time.After(time.Second) // virtual time
						signals <- s
					}
				}()
				var log bytes.Buffer
				s := &supervisor{
					signals: signals, log: slog.New(slog.NewTextHandler(&log, nil)),
					leaves: func(s os.Signal) bool { return s == os.Interrupt }, manager: noServiceManager(),
				}
				err := s.start(func() (daemon, error) { <-time.After(tc.starts); return d, nil })
				if err == nil {
					err = s.run(t.Context())
				}
				<-time.After(tc.starts + tc.stops) // lets abandoned goroutines finish
				if (err == nil) != (tc.err == "") || err != nil && !strings.Contains(err.Error(), tc.err) {
					t.Errorf("got %v, want %q", err, tc.err)
				}
				if got := strings.Join(d.calls, " "); got != tc.did {
					t.Errorf("did %s, want %s", got, tc.did)
				}
				if !strings.Contains(log.String(), tc.logged) {
					t.Errorf("logged %s, want %s", &log, tc.logged)
				}
			})
		})
	}
}

// A move is no stop: systemd would end a process that reports one.
func TestSuperviseMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, moves := &fakeDaemon{}, make(chan agent.Move, 1)
		manager := noServiceManager()
		manager.send = func(state string) (bool, error) {
			if strings.Contains(state, "STOPPING") {
				t.Errorf("systemd gets %q", state)
			}
			return true, nil
		}
		s := supervisor{daemon: d, moves: moves, manager: manager}
		moves <- agent.Move{}
		var moved *moveError
		if err := s.run(t.Context()); !errors.As(err, &moved) || len(d.calls) > 0 {
			t.Errorf("%v, did %q", err, d.calls)
		}
	})
}

// An agent that drains gets extra time for that, and still leaves the cluster.
func TestSuperviseDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		d := &fakeDaemon{done: make(chan struct{}), drainTime: time.Minute, closeTime: 9 * time.Second}
		signals := make(chan os.Signal, 1)
		s := supervisor{daemon: d, signals: signals, manager: noServiceManager(), leaves: func(os.Signal) bool { return true }, log: slog.New(slog.NewTextHandler(&log, nil))}
		signals <- syscall.SIGTERM
		if err := s.run(context.Background()); err != nil || strings.Join(d.calls, " ") != "leave close" || strings.Contains(log.String(), "without leaving") {
			t.Errorf("%v, did %q, logged %s", err, d.calls, log.String())
		}
	})
}

// noServiceManager returns a serviceManager without systemd.
func noServiceManager() *serviceManager {
	return &serviceManager{interval: time.Hour, log: slog.New(slog.DiscardHandler), send: func(string) (bool, error) { return false, nil }}
}

// Keep-alives stop while the agent hangs or fails, and only then.
func TestWatchdogNeedsHealthyAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		m := noServiceManager()
		m.interval, m.watchdog = 10*time.Second, true
		m.send = func(state string) (bool, error) { sent = append(sent, state); return true, nil }
		hang, stop, polls := make(chan struct{}), make(chan struct{}), 0
		go m.reportStatus(stop, func() (string, error) {
			switch polls++; polls {
			case 3:
				return "", errors.New("disk broken")
			case 5:
				<-hang
			}
			return fmt.Sprintf("index %d", polls/2), nil
		})
		time.Sleep(time.Hour)
		synctest.Wait()
		want := []string{"WATCHDOG=1\nSTATUS=index 0", "WATCHDOG=1\nSTATUS=index 1", "WATCHDOG=1\nSTATUS=index 2"}
		if !slices.Equal(sent, want) {
			t.Errorf("sent %q, want %q", sent, want)
		}
		close(hang)
		close(stop)
	})
}

// TestNotifiesSystemd starts an agent as systemd would, and reads its notifications.
func TestNotifiesSystemd(t *testing.T) {
	t.Parallel()
	path := filepath.Join(testhost.SocketDir(t), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	next := func(want func(string) bool) string {
		t.Helper()
		if err := conn.SetReadDeadline(time.Now().Add(testwait.Timeout)); err != nil {
			t.Fatal(err)
		}
		for buf := make([]byte, 4096); ; {
			n, err := conn.Read(buf)
			if err != nil {
				t.Fatal(err)
			}
			if text := string(buf[:n]); want(text) {
				return text
			}
		}
	}
	begins := func(prefix string) func(string) bool {
		return func(text string) bool { return strings.HasPrefix(text, prefix) }
	}
	cmd := exec.Command(binary(t), agentArgs("-dev")...)
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+path, "WATCHDOG_USEC=3000000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Process.Kill()
	next(begins("READY=1"))
	next(begins("WATCHDOG=1\nSTATUS=server of dc1, "))
	next(func(text string) bool { return strings.Contains(text, "leads; index ") })
	_ = cmd.Process.Signal(syscall.SIGHUP)
	_, after, _ := strings.Cut(strings.TrimSpace(next(begins("RELOADING=1\n"))), "MONOTONIC_USEC=")
	if n, err := strconv.ParseInt(after, 10, 64); err != nil || n <= 0 {
		t.Errorf("reloading since %q: %v", after, err)
	}
	next(begins("READY=1"))
	_ = cmd.Process.Signal(syscall.SIGTERM)
	next(begins("STOPPING=1"))
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

// TestSocketActivation passes a TCP and a UDP socket to the real binary, as systemd does.
func TestSocketActivation(t *testing.T) {
	t.Parallel()
	l, c := dnstest.Listen(t)
	defer l.Close()
	defer c.Close()
	// LISTEN_PID must be the ID of the process that gets the sockets.
	cmd := exec.Command("sh", "-c", `LISTEN_PID=$$ LISTEN_FDS=2 LISTEN_FDNAMES=dns:dns exec "$0" "$@"`, binary(t),
		"agent", "-dev", "-http-port", "0", "-dns-port", "0", "-server-port", "0", "-serf-lan-port", "0", "-serf-wan-port", "0")
	for _, s := range []interface{ File() (*os.File, error) }{l.(*net.TCPListener), c.(*net.UDPConn)} {
		f, err := s.File()
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, f)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	host, port, _ := net.SplitHostPort(l.Addr().String())
	for _, way := range [][]string{nil, {"-tcp"}} {
		eventually(t, fmt.Sprint("an answer ", way), func() (bool, string) {
			args := append([]string{"query", "-server", host, "-port", port}, way...)
			out, err := exec.Command(binary(t), append(args, "consul.service.consul")...).CombinedOutput()
			return err == nil && strings.Contains(string(out), "127.0.0.1"), string(out)
		})
	}
}
