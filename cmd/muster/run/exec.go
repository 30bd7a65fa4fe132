package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/muster/console"
)

func (s *commandSet) execCommand() *cli.Command {
	return &cli.Command{
		Name:      "exec",
		Usage:     "run a command on all nodes, or some",
		ArgsUsage: "COMMAND [ARGUMENT ...], or - for a script from standard input",
		Description: "muster runs COMMAND directly. For pipes, variables and wildcards, use -shell and quote the command:\n\n" +
			"   muster exec -service web uptime\n" +
			"   muster exec -service web -shell 'df -h / | tail -1'\n\n" +
			"Flags go before the command. Filters are regular expressions that match anywhere in a name.\n" +
			"Agents refuse commands unless disable_remote_exec is false. The exit code is 1 if the command\n" +
			"failed somewhere, or if no node ran it.",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "node", Usage: "on nodes whose name matches `REGEXP`"},
			&cli.StringFlag{Name: "service", Usage: "on nodes with an instance of a service that matches `REGEXP`"},
			&cli.StringFlag{Name: "tag", Usage: "with -service, instances with a tag that matches `REGEXP`"},
			&cli.DurationFlag{Name: "wait", Value: 2 * time.Second, Usage: "stop waiting for more nodes after `DURATION` without an answer"},
			&cli.DurationFlag{Name: "wait-repl", Usage: "wait for `DURATION` before nodes start the command"},
			&cli.DurationFlag{Name: "timeout", Value: 10 * time.Minute, Usage: "nodes kill the command after `DURATION`"},
			console.SwitchFlag("verbose", "also report when nodes start"),
			console.SwitchFlag("shell", "run the command with /bin/sh"),
			&cli.StringFlag{Name: "prefix", Value: execPrefix, Usage: "`PREFIX` of the keys in which nodes answer"},
		),
		Action: s.exec,
	}
}

const (
	execPrefix = "_rexec" // the same prefix as Consul's
	execEvent  = "_rexec"
)

// execJob is the job description that agents read from the KV store.
type execJob struct {
	Command string        `json:",omitempty"`
	Args    []string      `json:",omitempty"`
	Script  []byte        `json:",omitempty"`
	Wait    time.Duration // unused by agents
	Timeout time.Duration
	User    string
}

// job builds the job from the command line.
func (s *commandSet) job(c *cli.Context) (*execJob, error) {
	args := c.Args().Slice()
	job := &execJob{Wait: c.Duration("wait"), Timeout: c.Duration("timeout"), User: whoami()}
	switch {
	case len(args) == 0:
		return nil, console.Usagef(c, "COMMAND is missing")
	case c.String("tag") != "" && c.String("service") == "":
		return nil, console.Usagef(c, "-tag needs -service")
	case job.Wait <= 0 || job.Timeout <= 0:
		return nil, console.Usagef(c, "-wait and -timeout must be more than 0")
	case strings.Trim(c.String("prefix"), "/") == "":
		return nil, console.Usagef(c, "-prefix is empty")
	case args[0] == "-" && len(args) > 1:
		return nil, console.Usagef(c, "unexpected argument %q after -", args[1])
	case args[0] == "-":
		script, err := s.ReadArgument("-")
		if err == nil && len(script) == 0 {
			err = errors.New("the script is empty")
		}
		job.Script = script
		return job, err
	case c.Bool("shell"):
		job.Command = strings.Join(args, " ")
	default:
		job.Args = args
	}
	return job, nil
}

// whoami returns user@host for the logs of the nodes. The value is not authenticated.
func whoami() string {
	name, host := "unknown", "unknown"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if h, err := os.Hostname(); err == nil {
		host = h
	}
	return name + "@" + host
}

func (s *commandSet) exec(c *cli.Context) error {
	job, err := s.job(c)
	if err != nil {
		return err
	}
	agent, err := s.Agent(c)
	if err != nil {
		return err
	}
	ctx, stop := s.Interruptible(c)
	defer stop()
	session, err := holdSession(ctx, agent, client.Session{Name: "remote execution for " + job.User, Delete: true})
	if err != nil {
		return err
	}
	r := &execReport{
		agent: agent, base: path.Join(strings.Trim(c.String("prefix"), "/"), session.id), wait: job.Wait, timeout: job.Timeout, verbose: c.Bool("verbose"),
		stdout: s.Stdout, status: s.StatusLine(), nodes: map[string]*execNode{}, seen: map[string]bool{},
	}
	err = s.submitJob(session.ctx, c, agent, job, session.id)
	if err == nil {
		err = r.follow(session.ctx)
	}
	r.status.Clear()
	if cause := context.Cause(session.ctx); cause != nil {
		err = fmt.Errorf("%w: nodes that still run the command kill it", cause)
	}
	if endErr := session.end(); endErr != nil && err == nil { // this also deletes the job's keys
		err = fmt.Errorf("the session could not be ended, and will expire: %w", endErr)
	}
	return err
}

// submitJob writes the job to the KV store and announces it with an event.
func (s *commandSet) submitJob(ctx context.Context, c *cli.Context, agent *client.Client, job *execJob, session string) error {
	text, err := json.Marshal(job)
	if err != nil {
		return fmt.Errorf("encode job: %w", err)
	}
	prefix := strings.Trim(c.String("prefix"), "/")
	if ok, err := agent.AcquireKey(ctx, path.Join(prefix, session, "job"), text, 0, session); err != nil || !ok {
		return errors.Join(errors.New("the job could not be written"), err)
	}
	if err := console.Pause(ctx, c.Duration("wait-repl")); err != nil {
		return err
	}
	trigger, err := json.Marshal(struct{ Prefix, Session string }{prefix, session})
	if err != nil {
		return fmt.Errorf("encode event: %w", err)
	}
	_, err = agent.FireEvent(ctx, client.Event{
		Name: execEvent, Payload: trigger, Node: c.String("node"), Service: c.String("service"), Tag: c.String("tag"),
	})
	return err
}
