package probes

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"

	"muster/catalog"
)

// Debian's postgresql.service runs no program. It only starts and stops instances of the template with its name, such as
// postgresql@15-main.service, and stays "active (exited)" when they die. So a check of such a unit judges its instances.
//
// Other parts of a unit do not count. nfs-server.service has no process either, and it works while helpers that are part
// of it are inactive.

// namedState is the state of a unit, with its name.
type namedState struct {
	unit string
	unitState
}

// unitInstances are the instances that a unit was last seen to have. systemd forgets a stopped instance that nothing wants
// to start, and the unit would then pass again.
type unitInstances struct{ names []string }

// judge returns the state that decides the check of a unit. That is its own, unless it has no process but has instances.
// Then the healthiest instance decides, because a host may keep a stopped database beside the one that serves.
func (u *unitInstances) judge(ctx context.Context, bus *dbus.Conn, unit string) (namedState, error) {
	own, err := queryUnit(ctx, bus, unit)
	best := namedState{unit, own}
	if err != nil || own.sub != "exited" {
		return best, err
	}

	listed, err := queryInstances(ctx, bus, unit)
	if err != nil {
		return best, err
	}
	if len(listed) > 0 {
		u.names = listed
	}

	for i, name := range u.names {
		state, err := queryUnit(ctx, bus, name)
		if err != nil {
			return best, err
		}

		if state.status() == catalog.Passing {
			return namedState{name, state}, nil
		}
		if i == 0 || state.status() == catalog.Warning {
			best = namedState{name, state}
		}
	}
	return best, nil
}

// queryInstances returns the sorted names of the services that are part of a unit, and instances of its template.
func queryInstances(ctx context.Context, bus *dbus.Conn, unit string) ([]string, error) {
	object, err := loadUnit(ctx, bus, unit)
	if err != nil {
		return nil, err
	}

	var parts []string
	err = object.CallWithContext(ctx, "org.freedesktop.DBus.Properties.Get", 0, unitName, "ConsistsOf").Store(&parts)
	if err != nil {
		return nil, fmt.Errorf("systemd: ConsistsOf: %w", err)
	}

	template := strings.TrimSuffix(unit, ".service") + "@"
	parts = slices.DeleteFunc(parts, func(part string) bool {
		return !strings.HasPrefix(part, template) || !strings.HasSuffix(part, ".service")
	})
	slices.Sort(parts)
	return parts, nil
}
