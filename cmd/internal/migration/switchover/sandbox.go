package switchover

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/unit"

	"muster/catalog/pkg/atomicfile"
)

const (
	trialUnit     = "muster-rehearsal.service"
	trialUnitFile = "/run/systemd/system/" + trialUnit
)

// lifecycleKeys begin the settings of muster.service that say what it runs, and not in which surroundings. The end of a
// unit with the same RuntimeDirectory would delete the running agent's control socket.
var lifecycleKeys = []string{
	"ExecCondition", "ExecReload", "ExecStart", "ExecStop", "Type", "Restart", "RemainAfterExit", "Timeout", "RuntimeMax",
	"Watchdog", "NotifyAccess", "FileDescriptorStore", "Sockets", "PIDFile", "BusName", "RuntimeDirectory", "Standard",
	"SuccessExitStatus", "FailureAction", "StartLimit",
}

// trialUnitText returns a unit that runs [Switch.Probe] with the user, the environment and the sandbox of
// muster.service. musterText is that unit with its drop-ins, as "systemctl cat" prints it.
func trialUnitText(musterText, dir string) ([]byte, error) {
	options, err := unit.DeserializeOptions(strings.NewReader(musterText))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", musterUnit, err)
	}
	options = slices.DeleteFunc(options, func(o *unit.UnitOption) bool {
		isLifecycle := slices.ContainsFunc(lifecycleKeys, func(start string) bool { return strings.HasPrefix(o.Name, start) })
		return o.Section != "Service" || isLifecycle
	})

	// systemd opens these files as root, so muster's user needs no access to them.
	options = append(options,
		unit.NewUnitOption("Service", "Type", "oneshot"),
		unit.NewUnitOption("Service", "ExecStart", program+" consul switch probe"),
		unit.NewUnitOption("Service", "StandardInput", "file:"+filepath.Join(dir, "trial")),
		unit.NewUnitOption("Service", "StandardOutput", "file:"+filepath.Join(dir, "results")),
		unit.NewUnitOption("Service", "StandardError", "file:"+filepath.Join(dir, "errors")),
		unit.NewUnitOption("Service", "TimeoutStartSec", fmt.Sprint(int((trialLimit+unitTimeout).Seconds()))),
		unit.NewUnitOption("Unit", "Description", "Trial of Consul's checks in muster's sandbox"),
		unit.NewUnitOption("Unit", "CollectMode", "inactive-or-failed"),
	)
	return io.ReadAll(unit.Serialize(options))
}

// probeInSandbox runs a trial in a unit of its own, and returns the results by the ID of the check.
func (s *Switch) probeInSandbox(ctx context.Context, t trial) (results map[string]result, err error) {
	dir := s.path(rehearsalDir)
	musterText, err := s.askSystemd(ctx, "cat", musterUnit)
	if err != nil {
		return nil, err
	}
	unitText, err := trialUnitText(musterText, dir)
	if err != nil {
		return nil, err
	}
	input, err := json.Marshal(t)
	if err != nil {
		return nil, err
	}

	for name, text := range map[string][]byte{"trial": input, "results": nil, "errors": nil} {
		if err := atomicfile.Replace(filepath.Join(dir, name), text); err != nil {
			return nil, err
		}
	}

	// systemd finds a new unit without a daemon-reload, which would also apply the operator's unfinished edits. Only root
	// may read the file, because a drop-in may have secrets in Environment=.
	if err := atomicfile.Replace(s.path(trialUnitFile), unitText); err != nil {
		return nil, err
	}
	defer func() {
		if ctx.Err() != nil {
			err = errors.Join(err, s.systemctl(context.WithoutCancel(ctx), "stop", trialUnit))
		}
		err = errors.Join(err, os.Remove(s.path(trialUnitFile)))
	}()

	limited, cancel := context.WithTimeout(ctx, trialLimit+unitTimeout+time.Minute)
	defer cancel()
	if _, err := s.System.Run(limited, "systemctl", "start", trialUnit); err != nil {
		output, _ := os.ReadFile(filepath.Join(dir, "errors")) // without it, systemctl's error says where to look
		return nil, errors.New(cmp.Or(strings.TrimPrefix(strings.TrimSpace(string(output)), "Error: "), err.Error()))
	}

	output, err := os.ReadFile(filepath.Join(dir, "results"))
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(output, &results); err != nil {
		return nil, fmt.Errorf("read the results: %w", err)
	}
	return results, nil
}
