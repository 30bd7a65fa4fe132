package probes

import (
	"context"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/godbus/dbus/v5"

	"muster/catalog"
)

const (
	// systemBus is the D-Bus socket on systems with systemd.
	systemBus = "/run/dbus/system_bus_socket"

	systemdName = "org.freedesktop.systemd1"
	unitName    = "org.freedesktop.systemd1.Unit"
)

// probeOSService returns a probe that asks systemd for the state of a unit. It uses the D-Bus socket and starts no
// program.
func probeOSService(socket string) probe {
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		unit := def.OSService
		if !strings.Contains(unit, ".") {
			unit += ".service"
		}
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
		state, err := queryUnit(ctx, bus, unit)
		if err != nil {
			return errorResult(ctx, what, err)
		}
		return Result{Status: state.status(), Output: what + ": " + state.String()}
	}
}

// unitState holds systemd's LoadState, ActiveState and SubState of a unit.
type unitState struct{ load, active, sub string }

func queryUnit(ctx context.Context, bus *dbus.Conn, unit string) (s unitState, err error) {
	me := strconv.Itoa(os.Geteuid())
	if err := bus.Auth([]dbus.Auth{dbus.AuthExternal(me)}); err != nil {
		return s, fmt.Errorf("D-Bus: %w", err)
	}
	if err := bus.Hello(); err != nil {
		return s, fmt.Errorf("D-Bus: %w", err)
	}
	var path dbus.ObjectPath
	manager := bus.Object(systemdName, "/org/freedesktop/systemd1")
	if err := manager.CallWithContext(ctx, systemdName+".Manager.LoadUnit", dbus.FlagNoAutoStart, unit).Store(&path); err != nil {
		return s, fmt.Errorf("systemd: %w", err)
	}
	object := bus.Object(systemdName, path)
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
	return s, nil
}

// status maps the state to a health status. A unit that is starting or reloading is a warning, because it may already
// serve.
func (s unitState) status() catalog.Status {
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
	return s.active + " (" + s.sub + ")"
}
