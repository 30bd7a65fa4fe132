// Package console runs a command line. It provides what all commands share: streams and environment, the flags and the
// client for an agent, output formats, and exit codes.
package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/coreos/go-systemd/v22/journal"
	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/catalog/pkg/sockets"
	"muster/cmd/internal/terminal"
	"muster/probes/child"
)

// Program is a tree of commands.
type Program struct {
	Usage    string // one-line description
	Help     string // template of the top-level help; empty for the library's
	Commands func(*Console) []*cli.Command
	Version  func(*Console, *cli.Context) error // handles -version

	// HostRoot is the directory below which commands read the files of this host, such as its token and resolv.conf.
	// It is "/" in the real program. If it is empty, the host has no files. So a test never sends the token of a cluster
	// that its machine belongs to, and asks none of that machine's name servers.
	HostRoot string
}

// Console gives commands their streams and environment. Tests supply their own.
type Console struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	Env    func(string) string
	Name   string // the name that the program was called by
	// HostRoot is that of the Program, or a directory that does not exist.
	HostRoot string
	// Network carries the requests to an agent, and those of a host that enrolls.
	Network sockets.Network
	client  *client.Client // the last client that Agent returned, or nil
	own     *ownToken      // of that client; nil if the user has named a token
	log     logWriter      // replaces standard error, or nil

	tokenSource string // the flag, variable or file in which the user has named a token; empty: none

	fileWarnings []string // that WarnOfFile has printed
}

// CalledAsConsul reports whether the program is installed under Consul's name, for scripts that were written for Consul.
func (con *Console) CalledAsConsul() bool { return con.Name == "consul" }

// logWriter may buffer writes. Close flushes them.
type logWriter interface {
	io.Writer
	Close()
}

// LogTo redirects standard error to log, including the error that ends the program.
func (con *Console) LogTo(log logWriter) { con.Stderr, con.log = log, log }

// Run runs one command line and returns its exit code. args[0] is the program's name. Apart from signal handlers, it
// uses only the streams and the environment that it is given.
func (p Program) Run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer, env func(string) string) int {
	out := &stickyErrWriter{w: stdout}
	con := &Console{Stdin: stdin, Stdout: out, Stderr: stderr, Env: env, Name: filepath.Base(args[0]), Network: sockets.System{}}
	con.HostRoot = cmp.Or(p.HostRoot, "/nonexistent")

	app := p.app(con)
	err := app.RunContext(ctx, reorder(app.Commands, expandHelp(args)))
	if con.client != nil {
		con.client.Close()
	}
	if errors.Is(out.err, syscall.EPIPE) && (err == nil || errors.Is(err, errBrokenPipe)) {
		return ExitBrokenPipe
	}
	if err == nil && out.err != nil {
		err = fmt.Errorf("write output: %w", out.err)
	}
	code := con.exit(err)
	if con.log != nil {
		con.log.Close()
	}
	return code
}

// app builds the command tree. It leaves out the library's help and version flags, which are package variables that the
// library modifies. It also leaves out the library's help command, which would capture "kv get help".
func (p Program) app(con *Console) *cli.App {
	app := &cli.App{
		Name:                      con.Name,
		Usage:                     p.Usage,
		UsageText:                 con.Name + " COMMAND [options] [arguments]",
		Description:               "Options may be written with one dash or two.",
		CustomAppHelpTemplate:     p.Help,
		Commands:                  p.Commands(con),
		Flags:                     []cli.Flag{HelpFlag(), SwitchFlag("version", "print the version", "v")},
		HideHelp:                  true,
		HideVersion:               true,
		DisableSliceFlagSeparator: true,
		Reader:                    con.Stdin,
		Writer:                    con.Stdout,
		ErrWriter:                 con.Stderr,
		ExitErrHandler:            func(*cli.Context, error) {}, // Run decides on the exit code
		OnUsageError:              onUsageError,
		Action:                    func(c *cli.Context) error { return p.root(con, c) },
	}
	con.addConsulFlags(app.Commands, "")
	prepare(app.Commands, con.Name)
	return app
}

// root runs when the command is missing or unknown.
func (p Program) root(con *Console, c *cli.Context) error {
	if c.Bool("version") {
		return p.Version(con, c)
	}
	return requireSubcommand(c, c.App.Commands)
}

// requireSubcommand is the action of a command that only groups other commands.
func requireSubcommand(c *cli.Context, commands []*cli.Command) error {
	if name := c.Args().First(); name != "" {
		return unknownCommand(c, name, commands)
	}
	c.App.Writer = c.App.ErrWriter
	if c.Command.Name == c.App.Name {
		_ = cli.ShowAppHelp(c) // always nil
	} else {
		_ = cli.ShowSubcommandHelp(c) // nil unless c is nil
	}
	return Usagef(c, "a command is missing")
}

// HelpFlag returns -help, which every command has.
func HelpFlag() cli.Flag {
	return SwitchFlag("help", "show help", "h")
}

// prepare adds the help flag and the error handling to commands and their subcommands.
func prepare(commands []*cli.Command, parent string) {
	for _, c := range commands {
		c.HideHelp = true
		c.Flags = append(c.Flags, HelpFlag())
		c.OnUsageError = onUsageError
		if len(c.Subcommands) > 0 {
			c.Action = func(ctx *cli.Context) error { return requireSubcommand(ctx, ctx.Command.Subcommands) }
			name := parent + " " + c.Name
			c.UsageText = name + " COMMAND [options] [arguments]"
			prepare(c.Subcommands, name)
		}
	}
}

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
	text := withValueAdvice(c.Command.Flags, err.Error())
	if name, unknown := strings.CutPrefix(text, "flag provided but not defined: -"); unknown {
		text = unknownFlag(c, name)
	}
	return Usagef(c, "%s", text)
}

// ErrReported fails a command that has already printed the reason.
var ErrReported = errors.New("the command failed and has printed the reason")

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
		if hint := con.unknownTokenHint(); hint != "" {
			fmt.Fprintln(con.Stderr, terminal.WithoutControls(hint))
		}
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
	hint := UntrustedHint(err)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusForbidden {
		hint = con.own.hint(refused.Message)
	}
	if unknown := con.unknownTokenHint(); unknown != "" && mentionsUnknownToken(err) {
		hint = "\n" + unknown
	}
	con.printError("%v%s", err, hint)
	if _, ok := errors.AsType[*ChildError](err); ok {
		return exitChild
	}
	return exitFailure
}

// printError prints the error that ends a command.
func (con *Console) printError(format string, args ...any) {
	text := terminal.WithoutControls(fmt.Sprintf("Error: "+format, args...))
	if ToJournal() {
		text = "<3>" + strings.ReplaceAll(text, "\n", "\n<3>") // journald's error priority; the default is info
	}
	fmt.Fprintln(con.Stderr, text)
}

// ToJournal reports whether journald reads the standard error of this process.
func ToJournal() bool {
	yes, err := journal.StderrIsJournalStream()
	return err == nil && yes // on error, JOURNAL_STREAM was not set by journald
}

// errBrokenPipe ends a command whose output is no longer read, as in `muster monitor | head`.
var errBrokenPipe = errors.New("the output pipe was closed")

// Interruptible returns a context that is cancelled on a signal, when the terminal closes, or when the output pipe
// closes. The command should then clean up and return.
func (con *Console) Interruptible(c *cli.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(c.Context, child.TerminationSignals()...)
	ctx, cancel := context.WithCancelCause(ctx)
	if out, is := con.Stdout.(*stickyErrWriter); is {
		out.onBrokenPipe = func() { cancel(errBrokenPipe) }
	}
	// Without this, a write to a closed pipe would end the process before it has cleaned up.
	pipes := make(chan os.Signal, 1)
	signal.Notify(pipes, syscall.SIGPIPE)
	return ctx, func() {
		cancel(nil)
		stop()
		signal.Stop(pipes)
	}
}

// UnlessInterrupted returns err, or nil if ctx was cancelled.
func UnlessInterrupted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// stickyErrWriter records the first write error, so that a command whose output was lost does not exit with 0.
type stickyErrWriter struct {
	w            io.Writer
	err          error
	onBrokenPipe func() // called on EPIPE; may be nil
}

func (l *stickyErrWriter) Write(p []byte) (int, error) {
	n, err := l.w.Write(p)
	if l.err == nil {
		l.err = err
	}
	if errors.Is(err, syscall.EPIPE) && l.onBrokenPipe != nil {
		l.onBrokenPipe()
	}
	return n, err
}
