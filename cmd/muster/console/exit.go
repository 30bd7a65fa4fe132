package console

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
)

// Exit codes.
const (
	exitOK         = 0
	exitFailure    = 1                          // the agent is unreachable, refuses the request, or lacks what was requested
	exitUsage      = 2                          // the command line is invalid
	exitChild      = 2                          // "lock -child-exit-code": the command failed
	ExitBrokenPipe = 128 + int(syscall.SIGPIPE) // what a shell reports for a program that wrote to a closed pipe
)

// usageError is an invalid command line.
type usageError struct {
	command string // as typed, with the program's name
	text    string
}

func (e *usageError) Error() string { return e.text }

// Usagef returns an error for an invalid command line. The program then exits with code 2.
func Usagef(c *cli.Context, format string, args ...any) error {
	return &usageError{command: c.Command.HelpName, text: fmt.Sprintf(format, args...)}
}

// onUsageError rewords the errors of the flag parser.
func onUsageError(c *cli.Context, err error, _ bool) error {
	text := err.Error()
	if name, unknown := strings.CutPrefix(text, "flag provided but not defined: -"); unknown {
		text = unknownFlag(c, name)
	}
	return Usagef(c, "%s", text)
}

// ErrReported fails a command that has already printed the reason.
var ErrReported = errors.New("the command has said why it failed")

// ChildError is the failure of a program that a command ran. muster then exits with code 2.
type ChildError struct{ Code int }

func (e *ChildError) Error() string {
	return fmt.Sprintf("the command ended with exit code %d", e.Code)
}

// exit prints err and returns the exit code for it.
func (con *Console) exit(err error) int {
	if err == nil {
		return exitOK
	}
	if errors.Is(err, ErrReported) {
		return exitFailure
	}
	if usage, ok := errors.AsType[*usageError](err); ok {
		con.printError("%s\nRun \"%s -h\" for help.", usage.text, usage.command)
		return exitUsage
	}
	if u, ok := errors.AsType[*client.UnreachableError](err); ok {
		con.printError("%s", unreachableMessage(u))
		return exitFailure
	}
	con.printError("%v%s", err, UntrustedHint(err))
	if _, ok := errors.AsType[*ChildError](err); ok {
		return exitChild
	}
	return exitFailure
}
