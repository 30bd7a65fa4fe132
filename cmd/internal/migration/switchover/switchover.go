// Package switchover replaces a host's Consul client with its muster agent, and goes back. It implements
// "muster consul switch". DESIGN.md in the parent directory follows one move, and says what happens if it is interrupted.
package switchover

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/adoption"
	"muster/cmd/internal/terminal"
)

// The files of muster's package.
const (
	program        = "/usr/bin/muster"
	packageDefault = "/usr/share/muster/service.json"
	musterUnit     = "muster.service"
)

// The files of a switch. Only root can write to their directories.
const (
	// decidingFile gives muster Consul's ports. Consul's unit does not start while it exists.
	decidingFile = config.PackageConfigDir + "/zz-switch.json"
	// markFile tells the sync that this host is switching.
	markFile = config.PackageConfigDir + "/zz-switching.json"

	// stateDir exists from the first change of the host until Consul has it back.
	stateDir   = "/var/lib/muster-switch"
	recordFile = stateDir + "/record"
	dataCopy   = stateDir + "/consul-data"

	runDir       = "/run/muster-switch"
	lockFile     = runDir + "/lock"
	jobFile      = runDir + "/job"
	logFile      = runDir + "/log"
	rehearsalDir = runDir + "/rehearsal"
)

// byHand ends the refusal of a host that the command cannot move.
const byHand = `Follow "Replace an agent by hand" in the manual (reference/adoption.md)`

// ErrReported fails a command whose output has the reason.
var ErrReported = errors.New("the switch has failed, and has printed the reason")

// Options are what the operator has asked for.
type Options struct {
	Unit        string        // Consul's unit
	ConsulAddr  string        // of the HTTP API of Consul's agent
	ConsulToken string        // may be empty
	MusterToken string        // may be empty
	Accept      []string      // the subjects of findings that are intended
	Wait        time.Duration // for muster to be as good as Consul was, on top of the time that the checks take
}

// Switch moves one host.
type Switch struct {
	Options
	System System
	Root   string    // precedes every path; it is "/" except in tests
	Out    io.Writer // for the operator
}

func (s *Switch) path(name string) string { return filepath.Join(s.Root, name) }

// say prints one line. Its parts may come from a registration or from the output of a check.
func (s *Switch) say(format string, args ...any) {
	fmt.Fprintln(s.Out, terminal.OneLine(fmt.Sprintf(format, args...)))
}

func (s *Switch) accepts(f adoption.Finding) bool {
	return f.Subject != "" && slices.Contains(s.Accept, f.Subject)
}

// report prints findings, and returns how many of them the operator has not accepted.
func (s *Switch) report(findings []adoption.Finding) (open int) {
	for _, f := range findings {
		if s.accepts(f) {
			s.say("Accepted: %s.", f.Text)
			continue
		}

		open++
		s.say("Problem: %s.", f.Text)
		if f.Subject != "" {
			s.say("  If that is intended, add: -accept %s", terminal.ShellWord(f.Subject))
		}
	}
	return open
}

// agentFlags are those with which muster.service runs the agent.
func (s *Switch) agentFlags() config.LoadOptions {
	return config.LoadOptions{
		Paths: []string{s.path(packageDefault), s.path(config.PackageConfigDir)},
		Flags: map[string]any{"data_dir": s.path(config.PackageDataDir)},
	}
}

// exists reports whether anything has a name, even a broken link.
func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
