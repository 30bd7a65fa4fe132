package probes

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"muster/catalog"
	"muster/contrib/testkit/testenv"
	"muster/contrib/testkit/testhost"
	"muster/contrib/testkit/testwait"
)

// serveBus returns the path of a socket whose connections serve handles.
func serveBus(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	path := filepath.Join(testhost.SocketDir(t), "bus")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				serve(c)
			})
		}
	})
	t.Cleanup(func() { l.Close(); wg.Wait() })
	return path
}

// systemd returns a fake bus with a manager that knows the given units.
func systemd(units map[string]unitState) func(net.Conn) {
	return func(c net.Conn) {
		in := bufio.NewReader(c)
		for _, reply := range []string{"REJECTED EXTERNAL\r\n", "OK 0123456789abcdef\r\n", ""} { // to AUTH, AUTH EXTERNAL, BEGIN
			if _, err := in.ReadString('\n'); err != nil {
				return
			}
			io.WriteString(c, reply)
		}
		for {
			m, err := dbus.DecodeMessage(in)
			if err != nil {
				return
			}
			answerCall(units, m).EncodeTo(c, binary.LittleEndian)
		}
	}
}

func answerCall(units map[string]unitState, m *dbus.Message) *dbus.Message {
	reply := func(kind dbus.Type, body any) *dbus.Message {
		return &dbus.Message{Type: kind, Body: []any{body}, Headers: map[dbus.HeaderField]dbus.Variant{
			dbus.FieldReplySerial: dbus.MakeVariant(m.Serial()), dbus.FieldSignature: dbus.MakeVariant(dbus.SignatureOf(body)),
		}}
	}
	path, _ := m.Headers[dbus.FieldPath].Value().(dbus.ObjectPath)
	switch m.Headers[dbus.FieldMember].Value() {
	case "Hello":
		return reply(dbus.TypeMethodReply, ":1.1")
	case "LoadUnit":
		for name := range units {
			if m.Body[0] == name {
				return reply(dbus.TypeMethodReply, dbus.ObjectPath("/unit/"+hex.EncodeToString([]byte(name))))
			}
		}
		e := reply(dbus.TypeError, "the manager is out of order")
		e.Headers[dbus.FieldErrorName] = dbus.MakeVariant("org.example.Broken")
		return e
	}
	for name, s := range units {
		if string(path) == "/unit/"+hex.EncodeToString([]byte(name)) {
			value := map[any]any{"LoadState": s.load, "ActiveState": s.active, "SubState": s.sub, "NRestarts": s.restarts}[m.Body[1]]
			if m.Body[1] == "ConsistsOf" {
				value = partsOf(units, name)
			}
			if s.active == "" {
				value = uint32(7) // not a string
			}
			return reply(dbus.TypeMethodReply, dbus.MakeVariant(value))
		}
	}
	return reply(dbus.TypeMethodReply, "?")
}

// partsOf returns the units whose names begin like that of another. As in systemd, an unloaded one is not listed.
func partsOf(units map[string]unitState, whole string) []string {
	parts := []string{}
	for name, s := range units {
		if name != whole && strings.HasPrefix(name, strings.TrimSuffix(whole, ".service")) && s.sub != "unloaded" {
			parts = append(parts, name)
		}
	}
	return parts
}

func TestAUnitWithoutAProcessFollowsItsInstances(t *testing.T) {
	var (
		exited   = unitState{"loaded", "active", "exited", 0}
		running  = unitState{"loaded", "active", "running", 0}
		starting = unitState{"loaded", "activating", "start", 0}
		failed   = unitState{"loaded", "failed", "failed", 0}
		stopped  = unitState{"loaded", "inactive", "dead", 0}
		unloaded = unitState{"loaded", "inactive", "unloaded", 0}
	)
	type units = map[string]unitState

	for _, row := range []struct {
		name   string
		probes []units // beside pg.service, which has exited unless it is listed
		status catalog.Status
		says   string
	}{
		{"its instance runs", []units{{"pg@15.service": running}}, catalog.Passing, "runs as pg@15.service: active (running)"},
		{"its instance has crashed", []units{{"pg@15.service": failed}}, catalog.Critical, "runs as pg@15.service: failed"},
		{"its instance is stopped", []units{{"pg@15.service": stopped}}, catalog.Critical, "inactive (dead)"},
		{"its instance starts", []units{{"pg@14.service": failed, "pg@15.service": starting}}, catalog.Warning, "pg@15.service"},
		{"one of two runs", []units{{"pg@14.service": stopped, "pg@15.service": running}}, catalog.Passing, "pg@15.service"},
		{"systemd forgets a stopped instance", []units{{"pg@15.service": running}, {"pg@15.service": unloaded}}, catalog.Critical, "pg@15"},
		{"a helper is no instance", []units{{"pg-helper.service": stopped}}, catalog.Passing, "pg.service: active (exited)"},
		{"nor is a timer", []units{{"pg@15.timer": stopped}}, catalog.Passing, "pg.service: active (exited)"},
		{"it has a process itself", []units{{"pg.service": running, "pg@15.service": failed}}, catalog.Passing, "pg.service: active"},
	} {
		t.Run(row.name, func(t *testing.T) {
			var now atomic.Pointer[units]
			bus := serveBus(t, func(c net.Conn) { systemd(*now.Load())(c) })
			open := stateless(probeOSService(bus, &crashLoop{}))

			var res Result
			for _, others := range row.probes {
				all := units{"pg.service": exited}
				maps.Copy(all, others)
				now.Store(&all)
				res = runProbe(t, open, catalog.CheckDefinition{OSService: "pg"}, longTimeout)
			}
			if res.Status != row.status || !strings.Contains(res.Output, row.says) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, row.status, row.says)
			}
		})
	}
}

func TestOSService(t *testing.T) {
	good := serveBus(t, systemd(map[string]unitState{
		"nginx.service": {"loaded", "active", "running", 0},
		"b.service":     {"loaded", "activating", "start-pre", 0},
		"c.socket":      {"loaded", "reloading", "reload", 0},
		"d.service":     {"loaded", "failed", "failed", 0},
		"e.service":     {"not-found", "inactive", "dead", 0},
		"f.service":     {"loaded", "", "", 0},

		"firewall.service":   {"loaded", "active", "exited", 0},
		"waits.service":      {"loaded", "activating", "auto-restart", 0},
		"queued.service":     {"loaded", "activating", "auto-restart-queued", 0},
		"again.service":      {"loaded", "activating", "start", 4},
		"recovered.service":  {"loaded", "active", "running", 4},
		"php8.2-fpm.service": {"loaded", "active", "running", 0},
	}))
	for _, c := range []struct {
		name, bus, unit string
		timeout         time.Duration
		status          catalog.Status
		want            string
	}{
		{"active", good, "nginx", longTimeout, catalog.Passing, "unit nginx.service: active (running)"},
		{"with its suffix", good, "nginx.service", longTimeout, catalog.Passing, "active"},
		{"without a process", good, "firewall", longTimeout, catalog.Passing, "also passes if the program is dead"},
		{"on its way", good, "b", longTimeout, catalog.Warning, "activating (start-pre)"},
		{"with a dot", good, "php8.2-fpm", longTimeout, catalog.Passing, "unit php8.2-fpm.service: active"},
		{"waits for a restart", good, "waits", longTimeout, catalog.Critical, "activating (auto-restart)"},
		{"its restart is queued", good, "queued", longTimeout, catalog.Critical, "activating (auto-restart-queued)"},
		{"starts after a crash", good, "again", longTimeout, catalog.Critical, "activating (start), automatic restarts: 4"},
		{"runs after a crash", good, "recovered", longTimeout, catalog.Passing, "active (running)"},
		{"no service", good, "c.socket", longTimeout, catalog.Warning, "unit c.socket: reloading"},
		{"failed", good, "d", longTimeout, catalog.Critical, "failed (failed)"},
		{"unknown to systemd", good, "e", longTimeout, catalog.Critical, "inactive (not-found)"},
		{"a state that is none", good, "f", longTimeout, catalog.Critical, "LoadState"},
		{"an error", good, "none", longTimeout, catalog.Critical, "systemd: the manager is out of order"},
		{"no bus", filepath.Join(t.TempDir(), "none"), "nginx", longTimeout, catalog.Critical, "os_service checks need systemd and its D-Bus"},
		{"a bus that is silent", serveBus(t, func(c net.Conn) { io.Copy(io.Discard, c) }), "nginx", shortTimeout, catalog.Critical, "no answer within 50ms"},
		{"a manager that is silent", serveBus(t, func(c net.Conn) {
			io.WriteString(c, "REJECTED EXTERNAL\r\nOK 0123\r\n")
			io.Copy(io.Discard, c)
		}), "nginx", shortTimeout, catalog.Critical, "no answer within 50ms"},
		{"a bus that hangs up", serveBus(t, func(net.Conn) {}), "nginx", longTimeout, catalog.Critical, "D-Bus"},
		{"a bus that lets nobody in", serveBus(t, answersUnix("REJECTED OTHER\r\n")), "nginx", longTimeout, catalog.Critical, "authentication failed"},
		{"no bus at all", serveBus(t, answersUnix("HTTP/1.1 200 OK\r\n\r\n")), "nginx", longTimeout, catalog.Critical, "D-Bus"},
	} {
		t.Run(c.name, func(t *testing.T) {
			res := runProbe(t, openOSService(c.bus), catalog.CheckDefinition{OSService: c.unit}, c.timeout)
			if res.Status != c.status || !strings.Contains(res.Output, c.want) {
				t.Errorf("got %s %q, want %s, saying %q", res.Status, res.Output, c.status, c.want)
			}
		})
	}
}

// answersUnix reads once, writes text, and waits for the client to disconnect.
func answersUnix(text string) func(net.Conn) {
	return func(c net.Conn) {
		c.Read(make([]byte, 64))
		io.WriteString(c, text)
		io.Copy(io.Discard, c)
	}
}

// TestOSServiceWithRealBus uses a real D-Bus without systemd.
func TestOSServiceWithRealBus(t *testing.T) {
	daemon := testenv.Program(t, "dbus-daemon")

	dir := testhost.SocketDir(t)
	config, socket := filepath.Join(dir, "conf"), filepath.Join(dir, "bus")
	text := `<busconfig><listen>unix:path=bus</listen><auth>EXTERNAL</auth>
		<policy context="default"><allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/><allow user="*"/></policy></busconfig>`
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(daemon, "--config-file="+config, "--nofork", "--nopidfile")
	cmd.Dir = dir // an address of D-Bus cannot have every character of a path
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer cmd.Process.Kill()
	testwait.Until(t, "the bus is up", func() bool {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
	res := runProbe(t, openOSService(socket), catalog.CheckDefinition{OSService: "x"}, longTimeout)
	if res.Status != catalog.Critical || !strings.Contains(res.Output, "systemd: ") || !strings.Contains(res.Output, "org.freedesktop.systemd1") {
		t.Errorf("got %s %q", res.Status, res.Output)
	}
}

func TestCrashLoop(t *testing.T) {
	for _, c := range []struct {
		name     string
		interval time.Duration
		restarts []uint32 // at each probe
		want     string   // L for a loop
	}{
		{"one crash", time.Second, []uint32{0, 1, 1}, "..."},
		{"crashes before the first probe", time.Second, []uint32{500, 500}, ".."},
		{"rare crashes", 5 * time.Second, []uint32{0, 1, 1, 1, 2}, "....."},
		{"rare crashes between rare probes", time.Minute, []uint32{0, 2, 4}, "..."},
		{"a loop, until it runs for 10 s", 4 * time.Second, []uint32{0, 1, 2, 2, 2, 2}, "..LLL."},
		{"a loop between rare probes", time.Minute, []uint32{30, 60, 90, 90}, ".LL."},
		{"a start by hand ends it", time.Second, []uint32{1, 2, 0}, ".L."},
	} {
		var loop crashLoop
		now := time.Now()

		got := ""
		for _, restarts := range c.restarts {
			got += map[bool]string{false: ".", true: "L"}[loop.observe(restarts, now)]
			now = now.Add(c.interval)
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestActiveUnitInACrashLoopIsCritical(t *testing.T) {
	bus := serveBus(t, systemd(map[string]unitState{"app.service": {"loaded", "active", "running", 1000}}))
	loop := &crashLoop{restarts: 1, changed: time.Now()}

	res := runProbe(t, stateless(probeOSService(bus, loop)), catalog.CheckDefinition{OSService: "app"}, longTimeout)
	if res.Status != catalog.Critical || !strings.Contains(res.Output, "keeps crashing") {
		t.Errorf("got %s %q", res.Status, res.Output)
	}
}

func TestAReexecOfSystemdIsNoResult(t *testing.T) {
	for _, row := range []struct {
		name    string
		replies string // 10 s apart
		want    string // R for no result
	}{
		{"a lost reply", "NoReply ok", "R."},
		{"off the bus for a moment", "ok NameHasNoOwner ServiceUnknown ok NoReply", ".RR.R"},
		{"off the bus for good", "ok NoReply NameHasNoOwner NameHasNoOwner NameHasNoOwner", ".RRR."},
		{"a call that nobody answers", "timeout ok timeout", "..R"},
		{"a host without systemd", "NameHasNoOwner", "."},
		{"another error", "ok AccessDenied", ".."},
	} {
		var manager managerPresence
		now := time.Now()

		got := ""
		for reply := range strings.FieldsSeq(row.replies) {
			var err error
			switch reply {
			case "ok":
			case "timeout":
				err = context.DeadlineExceeded
			default:
				err = dbus.Error{Name: "org.freedesktop.DBus.Error." + reply}
			}
			got += map[bool]string{false: ".", true: "R"}[manager.restarts(err, now)]
			now = now.Add(10 * time.Second)
		}
		if got != row.want {
			t.Errorf("%s: %s, want %s", row.name, got, row.want)
		}
	}
}
