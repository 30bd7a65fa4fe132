package resolver

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/pkg/wait"
	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
)

func (s *commandSet) apply(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	if c.Bool("containers") {
		return s.applyContainers(c)
	}

	h, p, err := s.makePlan(c)
	if err != nil {
		return err
	}
	at, err := resolverAddr(c, p.Resolver, p.Port53)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") {
		printPlan(s.Stdout, p)
		return nil
	}
	if p.defaulted && p.Refused == "" && slices.ContainsFunc(p.Files, func(f hostdns.File) bool { return f.Action == hostdns.Replace || f.Action == hostdns.Remove }) {
		// The existing files were most likely written from a running agent's settings.
		return errors.New("no agent answers, and what muster wrote here before differs from the defaults: start the agent, or give both -domain and -dns-addr")
	}
	if p.anchorsErr != nil && p.DropsAnchors(h) {
		return fmt.Errorf("the resolver has trust anchors, and it is not known whether muster still signs the zones: %v; -no-trust-anchors removes them anyway", p.anchorsErr)
	}
	ctx, stop := s.Interruptible(c) // an interrupt must not leave the files half changed
	defer stop()
	changed, notes, err := p.Apply(ctx, h, hostdns.Run)
	if err != nil {
		printSteps(s.Stderr, p.Steps)
		if refused, ok := errors.AsType[*hostdns.RefusedError](err); ok {
			refused.Why = terminal.Printable(refused.Why) // the checker's output can quote any file
		}
		return err
	}
	for _, f := range p.Files {
		safePrintf(s.Stdout, "%s %s\n", pastTense(f.Action), f.Path)
	}
	if changed {
		for _, line := range append(notes, p.Notes...) {
			safePrintf(s.Stdout, "Note: %s.\n", line)
		}
	}
	if !h.Live() {
		return nil
	}
	if changed {
		did, err := hostdns.Reload(ctx, h, p.Resolver, hostdns.Run)
		if err != nil {
			return fmt.Errorf("the files are written, but the resolver has not read them yet: %w; then run \"%s resolver check\"", err, s.Name)
		}
		fmt.Fprintln(s.Stdout, did)
	}
	return s.checkUntilOK(ctx, h, p.Plan, at)
}

// pastTense returns the word that reports a completed action.
func pastTense(a hostdns.Action) string {
	return map[hostdns.Action]string{
		hostdns.Write: "wrote", hostdns.Replace: "replaced", hostdns.Keep: "in place:", hostdns.Remove: "removed",
	}[a]
}

const (
	checkTimeout  = 10 * time.Second // a restarted resolver may need this long
	checkInterval = 250 * time.Millisecond
)

// checkUntilOK repeats the check until it passes or checkTimeout is over, and prints the last report.
func (s *commandSet) checkUntilOK(parent context.Context, h *hostdns.Host, p *hostdns.Plan, at netip.AddrPort) error {
	ctx, cancel := context.WithTimeout(parent, checkTimeout)
	defer cancel()
	for {
		report, err := newChecker(h, nil, &p.Target).Check(parent, &p.Target, p.Resolver, at, hostdns.DefaultName(p.Zones[0]))
		if err != nil {
			return err
		}
		if !report.OK && report.Hops[0].OK && wait.Sleep(ctx, checkInterval) == nil {
			continue
		}
		if parent.Err() != nil {
			return fmt.Errorf("the files are in place, but not checked: %w", context.Cause(parent))
		}
		printReport(s.Stdout, report)
		if !report.OK {
			return console.ErrReported
		}
		return nil
	}
}

func (s *commandSet) undo(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	h, err := selectHost(c)
	if err != nil {
		return err
	}
	files, err := planUndo(c, h)
	if err != nil {
		return err
	}

	if !c.Bool("containers") {
		defer s.warnOfFilesByHand(h) // last, where it is seen
	}

	if len(files) == 0 {
		fmt.Fprintln(s.Stdout, "There is nothing that muster wrote.")
		return nil
	}
	if c.Bool("dry-run") {
		for _, f := range files {
			safePrintf(s.Stdout, "%s %s%s\n", f.Action, f.Path, reasonSuffix(f.Why))
		}
		return nil
	}
	ctx, stop := s.Interruptible(c) // an interrupt must not leave the files half changed
	defer stop()
	return s.removeFiles(ctx, h, files)
}

// planUndo finds the files that -with and -containers select. Without either, it finds all.
func planUndo(c *cli.Context, h *hostdns.Host) ([]hostdns.UndoFile, error) {
	var ofResolver, ofContainers []hostdns.UndoFile
	var resolverErr, containersErr error
	if c.IsSet("with") || !c.Bool("containers") {
		ofResolver, resolverErr = hostdns.PlanUndo(h, hostdns.Kind(c.String("with")))
	}
	if c.Bool("containers") || !c.IsSet("with") {
		ofContainers, containersErr = hostdns.PlanUndoContainers(h)
	}

	return append(ofResolver, ofContainers...), errors.Join(resolverErr, containersErr)
}

// warnOfFilesByHand names the files that still send lookups to muster after an undo.
func (s *commandSet) warnOfFilesByHand(h *hostdns.Host) {
	warnings, err := h.ByHand(hostdns.Listeners)
	if err != nil {
		warnings = []string{fmt.Sprintf("it is not known whether this host still asks muster: %v", err)}
	}

	for _, text := range warnings {
		safePrintf(s.Stderr, "Warning: %s.\n", text)
	}
}

func reasonSuffix(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}

// removeFiles removes files and reloads each resolver that used one.
func (s *commandSet) removeFiles(ctx context.Context, h *hostdns.Host, files []hostdns.UndoFile) error {
	var failed error
	touched := map[hostdns.Kind]bool{}
	for _, f := range files {
		if ctx.Err() != nil {
			failed = errors.Join(failed, fmt.Errorf("%s is still there: %w", f.Path, context.Cause(ctx)))
			continue
		}
		if err := h.Undo(f); err != nil {
			failed = errors.Join(failed, err)
			continue
		}
		safePrintf(s.Stdout, "%s %s\n", pastTense(f.Action), f.Path)
		touched[f.Resolver] = true
	}
	for _, k := range hostdns.Kinds() {
		if !touched[k] || !h.Live() {
			continue
		}
		did, err := hostdns.Reload(ctx, h, k, hostdns.Run)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("the files are removed, but the resolver still uses them: %w", err))
			continue
		}
		fmt.Fprintln(s.Stdout, did)
	}

	// A reload of the agent now would take every name from the containers that run.
	if touched[hostdns.Containers] && h.Live() {
		fmt.Fprintln(s.Stdout, "Left for you: containers that ask the agent keep doing so until they and Docker restart. "+
			"Restart them before the agent reloads or stops.")
	}

	return failed
}
