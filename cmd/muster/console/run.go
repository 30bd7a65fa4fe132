// Package console runs a command line. It provides what all commands share: streams and environment, the flags and the
// client for an agent, output formats, and exit codes.
package console

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"syscall"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
)

// Program is a tree of commands.
type Program struct {
	Usage    string // one-line description
	Commands func(*Console) []*cli.Command
	Version  func(*Console, *cli.Context) error // handles -version
}

// Console gives commands their streams and environment. Tests supply their own.
type Console struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer
	Env    func(string) string
	Name   string         // the name that the program was called by
	client *client.Client // the last client that Agent returned, or nil
	log    logWriter      // replaces standard error, or nil
}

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
	con := &Console{Stdin: stdin, Stdout: out, Stderr: stderr, Env: env, Name: filepath.Base(args[0])}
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
