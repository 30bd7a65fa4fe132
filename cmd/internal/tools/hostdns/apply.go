package hostdns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
)

// Runner runs a program and returns its combined output and exit code. An error means that the program was not found or
// did not finish. A non-zero exit code is not an error.
type Runner func(ctx context.Context, args ...string) (output string, code int, err error)

// ErrNoProgram is returned by a Runner if the program is not installed.
var ErrNoProgram = errors.New("is not installed")

// RefusedError means that a plan cannot be applied. Nothing was changed, or all changes were rolled back.
type RefusedError struct{ Why string }

func (e *RefusedError) Error() string { return e.Why }

// Apply writes the plan's files and runs the resolver's config checker on them. If the checker rejects them or ctx
// ends, it rolls all changes back. It reports whether anything changed, and returns notes for the user.
func (p *Plan) Apply(ctx context.Context, h *Host, run Runner) (changed bool, notes []string, err error) {
	if p.Refused != "" {
		return false, nil, &RefusedError{p.Refused}
	}
	var written changes
	if err := written.apply(h, p.Files); err != nil {
		return false, nil, written.rollBack(err)
	}
	if len(written) == 0 {
		return false, nil, nil
	}
	notes, err = p.runChecker(ctx, run)
	if ctx.Err() != nil { // the signal may have killed the checker too, so ignore its result
		err = fmt.Errorf("the previous files are restored: %w", context.Cause(ctx))
	}
	if err != nil {
		return false, nil, written.rollBack(err)
	}
	return true, notes, nil
}

// changes holds a function for each file that was written or removed. It puts the file back.
type changes []func() error

// apply carries out the actions of files, up to the first error.
func (c *changes) apply(h *Host, files []File) error {
	for _, f := range files {
		var undo func() error
		var err error
		switch f.Action {
		case Keep:
			continue
		case Remove:
			undo, err = h.remove(f.Path)
		default:
			undo, err = h.put(f)
		}
		if err != nil {
			return err
		}

		*c = append(*c, undo)
	}

	return nil
}

// rollBack puts all files back. It returns why, with its own errors.
func (c changes) rollBack(why error) error {
	for _, undo := range c {
		why = errors.Join(why, undo())
	}

	return why
}

// runChecker runs the resolver's config checker, if it has one.
func (p *Plan) runChecker(ctx context.Context, run Runner) (notes []string, err error) {
	if len(p.check) == 0 {
		return nil, nil
	}
	output, code, err := run(ctx, p.check...)
	switch {
	case errors.Is(err, ErrNoProgram):
		return []string{fmt.Sprintf("%s %v: the files were not checked", p.check[0], err)}, nil
	case err != nil:
		return nil, err
	case code != 0:
		return nil, &RefusedError{fmt.Sprintf("%q refuses the configuration, so the previous files are restored:\n%s", strings.Join(p.check, " "), strings.TrimSpace(output))}
	}
	return nil, nil
}

// UndoFile is a file that muster wrote, and the resolver that it was for.
type UndoFile struct {
	File
	Resolver Kind
}

// PlanUndo finds the files that muster wrote for one kind of resolver, or for all if kind is "". It ignores files that
// others wrote. Files that were edited since get the action Refuse.
func PlanUndo(h *Host, kind Kind) ([]UndoFile, error) {
	kinds := Kinds()
	if kind != "" {
		kinds = []Kind{kind}
	}
	var out []UndoFile
	for _, k := range kinds {
		for _, path := range h.paths(k) {
			now, err := h.inspect(path)
			if err != nil {
				return nil, err
			}
			if _, ours := bodyOf(now.text); !ours {
				continue
			}
			f := File{Path: path, Action: Remove, Why: now.refusal}
			if f.Why != "" {
				f.Action = Refuse
			}
			out = append(out, UndoFile{f, k})
		}
	}
	return out, nil
}

// Undo removes a file that PlanUndo found. It refuses one that was edited.
func (h *Host) Undo(u UndoFile) error {
	if u.Action == Refuse {
		return &RefusedError{fmt.Sprintf("%s is not changed: %s", u.Path, u.Why)}
	}

	_, err := h.remove(u.Path)
	return err
}

// reloadMethod says how to make a resolver read its files again.
type reloadMethod struct {
	command string   // with systemd
	program string   // process name
	pids    []string // pid files; set only if SIGHUP reloads the program
	byHand  string   // instruction for the user if both fail
}

func reloadMethodFor(k Kind) reloadMethod {
	switch k {
	case Resolved:
		return reloadMethod{command: "systemctl reload-or-restart systemd-resolved", program: "systemd-resolve", byHand: "restart systemd-resolved"}
	case NetworkManager:
		return reloadMethod{
			command: "systemctl reload NetworkManager", program: "NetworkManager",
			pids: []string{"/run/NetworkManager/NetworkManager.pid", "/run/NetworkManager.pid"}, byHand: "run nmcli general reload",
		}
	case Dnsmasq: // SIGHUP does not make it read its configuration
		return reloadMethod{command: "systemctl restart dnsmasq", program: "dnsmasq", byHand: "restart dnsmasq"}
	case Unbound:
		return reloadMethod{command: "systemctl reload-or-restart unbound", program: "unbound", pids: unboundPIDs(), byHand: "send unbound a SIGHUP"}
	}
	return reloadMethod{}
}

// Reload makes a resolver on this machine read its files again, and returns what it did. An error says what to do by
// hand.
func Reload(ctx context.Context, h *Host, k Kind, run Runner) (did string, err error) {
	method := reloadMethodFor(k)
	if method.command == "" {
		return "", fmt.Errorf("there is nothing to reload for %s", k.Title())
	}
	if !h.Live() {
		return "", errors.New("the host is not running")
	}
	if h.exists("/run/systemd/system") {
		args := strings.Fields(method.command)
		_, code, err := run(ctx, "systemctl", "is-active", "--quiet", args[len(args)-1])
		switch {
		case err != nil:
			return "", fmt.Errorf("%w: %s", err, method.byHand)
		case code != 0:
			return "", fmt.Errorf("%s is not running as a service: start it, or %s", k.Title(), method.byHand)
		}
		output, code, err := run(ctx, args...)
		if err != nil || code != 0 {
			return "", fmt.Errorf("%q failed: %w %s", method.command, errors.Join(err, fmt.Errorf("exit code %d", code)), strings.TrimSpace(output))
		}
		return "ran " + method.command, nil
	}
	if pid := h.pid(method.program, method.pids...); pid > 0 {
		process, err := os.FindProcess(pid)
		if err == nil {
			err = process.Signal(syscall.SIGHUP)
		}
		if err != nil {
			return "", fmt.Errorf("signal %s: %w", method.program, err)
		}
		return fmt.Sprintf("sent a SIGHUP to %s (pid %d)", method.program, pid), nil
	}
	return "", fmt.Errorf("systemd is not running on this host: %s", method.byHand)
}
