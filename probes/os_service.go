package probes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/godbus/dbus/v5"

	"muster/catalog"
)

const (
	// systemBus is the D-Bus socket on systems with systemd.
	systemBus = "/run/dbus/system_bus_socket"

	systemdName = "org.freedesktop.systemd1"
	unitName    = "org.freedesktop.systemd1.Unit"
	serviceName = "org.freedesktop.systemd1.Service"
)

// openOSService prepares a check that asks systemd for the state of a unit. It uses the D-Bus socket and starts no
// program.
func openOSService(socket string) opener {
	return func(*catalog.CheckDefinition, *egress) (probe, func()) {
		return probeOSService(socket, &crashLoop{}), func() {}
	}
}

func probeOSService(socket string, loop *crashLoop) probe {
	var manager managerPresence
	var instances unitInstances
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		unit := withUnitType(def.OSService)
		what := "unit " + unit
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
		if err != nil {
			return errorResult(ctx, what+": os_service checks need systemd and its D-Bus", err)
		}
		bus, err := dbus.NewConn(conn, dbus.WithContext(ctx)) // bus closes conn, also when ctx ends
		if err != nil {
			conn.Close()
			return errorResult(ctx, what, err)
		}
		defer bus.Close()

		var state namedState
		if err = greetBus(bus); err == nil {
			state, err = instances.judge(ctx, bus, unit)
		}
		if err != nil && ctx.Err() != nil {
			err = ctx.Err() // the bus may only say that it is closed
		}
		if manager.restarts(err, time.Now()) {
			return Result{Output: errorResult(ctx, what, err).Output}
		}
		if err != nil {
			return errorResult(ctx, what, err)
		}

		if state.unit != unit {
			what += " runs as " + state.unit
		}
		res := Result{Status: state.status(), Output: what + ": " + state.String()}
		if state.sub == "exited" {
			res.Output += ". systemd watches no process of this unit, so the check also passes if the program is dead"
		}
		if loop.observe(state.restarts, time.Now()) {
			res.Status = catalog.Critical
			res.Output += fmt.Sprintf(". It keeps crashing, and must run for %v", steadyRun)
		}
		return res
	}
}

// maxReexec is how long systemd may be off the bus before its checks fail.
const maxReexec = 30 * time.Second

// managerPresence recognizes `systemctl daemon-reexec`, which upgrades of packages run on many hosts at once. systemd
// then leaves the bus for a moment, and calls fail or get no answer. Its units keep running.
type managerPresence struct {
	seen      bool // systemd has been on this bus
	goneSince time.Time
}

// restarts notes the error of a query, and reports whether it only says that systemd is about to return.
func (m *managerPresence) restarts(err error, now time.Time) bool {
	if err == nil {
		*m = managerPresence{seen: true}
		return false
	}

	fromBus, _ := errors.AsType[dbus.Error](err)
	switch strings.TrimPrefix(fromBus.Name, "org.freedesktop.DBus.Error.") {
	case "NoReply":
		m.seen = true
	case "NameHasNoOwner", "ServiceUnknown":
	default:
		if !errors.Is(err, context.DeadlineExceeded) {
			return false
		}
	}

	if m.goneSince.IsZero() {
		m.goneSince = now
	}
	return m.seen && now.Sub(m.goneSince) < maxReexec
}

// steadyRun is how long a service must run between two automatic restarts to be in no crash loop.
const steadyRun = 10 * time.Second

// crashLoop finds a service that crashes soon after each start.
//
// By default, systemd calls a service active as soon as it has a process, and restarts it after 100 ms. One that dies
// after 2 s is then active at 19 probes of 20. Only its count of restarts shows the loop.
type crashLoop struct {
	restarts uint32
	changed  time.Time // when a probe last saw another count
	looping  bool      // the runs before that were short
}

// observe notes the count of automatic restarts, and reports whether the service is in a loop.
func (l *crashLoop) observe(restarts uint32, now time.Time) bool {
	switch {
	case restarts < l.restarts: // somebody has started it anew
		*l = crashLoop{restarts: restarts}
	case restarts > l.restarts:
		meanRun := now.Sub(l.changed) / time.Duration(restarts-l.restarts)
		*l = crashLoop{restarts: restarts, changed: now, looping: meanRun < steadyRun}
	}

	return l.looping && now.Sub(l.changed) < steadyRun
}

// withUnitType adds ".service" to a name that does not end in a type of unit, such as "cron" or "php8.2-fpm".
func withUnitType(name string) string {
	switch filepath.Ext(name) {
	case ".service", ".socket", ".target", ".device", ".mount", ".automount", ".swap", ".timer", ".path", ".slice", ".scope":
		return name
	}
	return name + ".service"
}

// unitState is what systemd says about a unit.
type unitState struct {
	load, active, sub string // LoadState, ActiveState and SubState
	restarts          uint32 // automatic ones since somebody started it; services only
}

func greetBus(bus *dbus.Conn) error {
	me := strconv.Itoa(os.Geteuid())
	if err := bus.Auth([]dbus.Auth{dbus.AuthExternal(me)}); err != nil {
		return fmt.Errorf("D-Bus: %w", err)
	}
	if err := bus.Hello(); err != nil {
		return fmt.Errorf("D-Bus: %w", err)
	}
	return nil
}

func loadUnit(ctx context.Context, bus *dbus.Conn, unit string) (dbus.BusObject, error) {
	var path dbus.ObjectPath
	manager := bus.Object(systemdName, "/org/freedesktop/systemd1")
	if err := manager.CallWithContext(ctx, systemdName+".Manager.LoadUnit", dbus.FlagNoAutoStart, unit).Store(&path); err != nil {
		return nil, fmt.Errorf("systemd: %w", err)
	}
	return bus.Object(systemdName, path), nil
}

func queryUnit(ctx context.Context, bus *dbus.Conn, unit string) (s unitState, err error) {
	object, err := loadUnit(ctx, bus, unit)
	if err != nil {
		return s, err
	}

	for _, p := range []struct {
		name string
		into *string
	}{{"LoadState", &s.load}, {"ActiveState", &s.active}, {"SubState", &s.sub}} {
		var v dbus.Variant
		call := object.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, unitName, p.name)
		if err := call.Store(&v); err != nil {
			return s, fmt.Errorf("systemd: %s: %w", p.name, err)
		}
		text, ok := v.Value().(string)
		if !ok {
			return s, fmt.Errorf("systemd: %s is not a string", p.name)
		}
		*p.into = text
	}

	if strings.HasSuffix(unit, ".service") {
		s.restarts, err = queryRestarts(ctx, object)
	}
	return s, err
}

func queryRestarts(ctx context.Context, service dbus.BusObject) (restarts uint32, err error) {
	err = service.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, serviceName, "NRestarts").Store(&restarts)
	if refusal, ok := errors.AsType[dbus.Error](err); ok && refusal.Name == "org.freedesktop.DBus.Error.UnknownProperty" {
		return 0, nil // systemd counts restarts since version 235
	}
	if err != nil {
		return 0, fmt.Errorf("systemd: NRestarts: %w", err)
	}
	return restarts, nil
}

// status maps the state to a health status. A unit that is starting or reloading is a warning, because it may already
// serve.
//
// systemd also says "activating" while it waits to restart a unit, and during that start. A unit that crashes at each
// start may be in no other state, so a warning would keep it in DNS forever.
func (s unitState) status() catalog.Status {
	if strings.HasPrefix(s.sub, "auto-restart") || (s.active == "activating" && s.restarts > 0) {
		return catalog.Critical
	}

	switch s.active {
	case "active":
		return catalog.Passing
	case "activating", "reloading", "refreshing":
		return catalog.Warning
	default:
		return catalog.Critical
	}
}

// String formats the state for the check's output.
func (s unitState) String() string {
	if s.load != "loaded" {
		return s.active + " (" + s.load + ")"
	}
	if s.restarts > 0 {
		return fmt.Sprintf("%s (%s), automatic restarts: %d", s.active, s.sub, s.restarts)
	}
	return s.active + " (" + s.sub + ")"
}
