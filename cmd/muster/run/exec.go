package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/user"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
	"muster/cmd/internal/terminal"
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
			console.DatacenterFlag(),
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
		if word := shellSyntaxIn(args); word != "" && !c.IsSet("shell") {
			s.Warnf("no shell interprets %q: write -shell for one, or -shell=false to pass it as it is", word)
		}
	}
	return job, nil
}

// shellSyntaxIn returns the first argument that seems to be written for a shell, or "". Consul uses one by default.
func shellSyntaxIn(args []string) string {
	if strings.ContainsAny(args[0], " \t=") { // a whole command line, or a variable
		return args[0]
	}
	if slices.Contains([]string{"sh", "bash", "dash", "zsh"}, path.Base(args[0])) {
		return ""
	}

	for _, arg := range args {
		if strings.ContainsAny(arg, "*?[$`|&;<>\\\"'\n") || strings.HasPrefix(arg, "~") {
			return arg
		}
	}
	return ""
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

	agent, node, err := sessionClient(ctx, agent, c.String("datacenter"))
	if err != nil {
		return err
	}
	session, err := holdSession(ctx, agent, client.Session{Name: "remote execution for " + job.User, Node: node, Delete: true})
	if err != nil {
		return err
	}
	r := &execReport{
		agent: agent, base: path.Join(strings.Trim(c.String("prefix"), "/"), session.id), wait: job.Wait, timeout: job.Timeout, verbose: c.Bool("verbose"),
		stdout: s.Stdout, status: s.StatusLine(), nodes: map[string]*execNode{}, seen: map[string]bool{}, remote: node != "",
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
	if r.ended {
		filters := &catalog.Event{NodeFilter: c.String("node"), ServiceFilter: c.String("service"), TagFilter: c.String("tag")}
		s.warnOfAbsentNodes(ctx, r, filters)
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
	if err := wait.Sleep(ctx, c.Duration("wait-repl")); err != nil {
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

// execReport prints the replies of the nodes as they arrive.
type execReport struct {
	agent          *client.Client
	base           string // prefix of the job's keys
	wait, timeout  time.Duration
	verbose        bool
	remote         bool // the nodes are in another datacenter, so the agent does not see them fail
	stdout         io.Writer
	status         *console.StatusLine
	nodes          map[string]*execNode
	seen           map[string]bool // keys already handled
	done, failed   int
	ended          bool      // the summary has been printed
	membersChecked time.Time // last check for failed nodes
}

// execNode is the state of a node that has acknowledged the job.
type execNode struct {
	partial     string // incomplete last line of output
	done        bool
	gone        bool      // no reply is expected any more
	failedSince time.Time // zero unless it was a failed member at the last check
}

// failedGrace is how long exec waits for a failed node. Gossip cannot tell a dead node from one that is cut off, and
// that keeps its command running for this long. If exec gave up sooner, the end of its session would kill the command.
const failedGrace = 30 * time.Second

// observe takes the node's status in the member list.
func (n *execNode) observe(status api.MemberStatus, now time.Time) {
	if status != api.MemberFailed {
		n.failedSince = time.Time{}
		n.gone = status != api.MemberAlive
		return
	}

	if n.failedSince.IsZero() {
		n.failedSince = now
	}
	n.gone = now.Sub(n.failedSince) >= failedGrace
}

// execSlack is the wait beyond the command's timeout, in which nodes kill the command and report that.
const execSlack = 20 * time.Second

// follow reads replies until every node that acknowledged has finished and nothing new has arrived for r.wait.
func (r *execReport) follow(ctx context.Context) error {
	deadline, lastReply := time.Now().Add(r.timeout+execSlack), time.Now()
	for index := uint64(0); ; {
		names, at, err := r.listKeys(ctx, index, min(r.wait, time.Second))
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, context.DeadlineExceeded):
		case err != nil:
			return err
		default:
			fresh, err := r.handleKeys(ctx, names)
			if err != nil {
				return err
			}
			if index = at; fresh {
				lastReply = time.Now()
			}
		}
		outstanding := len(r.nodes) - r.done
		if outstanding > 0 {
			if err := r.checkMembers(ctx); err != nil {
				return err
			}
		}
		if time.Since(lastReply) >= r.wait && outstanding == len(r.lost()) || time.Now().After(deadline) {
			// Read once more: the silence may come from reads that timed out.
			names, _, err := r.listKeys(ctx, 0, finalReadTimeout)
			if err != nil {
				return err
			}
			if fresh, err := r.handleKeys(ctx, names); err != nil {
				return err
			} else if !fresh {
				return r.end(outstanding)
			}
			lastReply = time.Now()
		}
		r.status.Set(fmt.Sprintf("%d / %d node(s) completed / acknowledged", r.done, len(r.nodes)))
	}
}

// memberCheckInterval is how often the member list is checked for failed nodes.
const memberCheckInterval = 2 * time.Second

// checkMembers marks the nodes that failed or left.
func (r *execReport) checkMembers(ctx context.Context) error {
	if r.remote || time.Since(r.membersChecked) < memberCheckInterval {
		return nil
	}
	members, err := r.agent.Members(ctx, false, "")
	if err != nil {
		return err
	}

	statuses := map[string]api.MemberStatus{}
	for _, m := range members {
		statuses[m.Name] = api.MemberStatus(m.Status)
	}

	r.membersChecked = time.Now()
	for name, n := range r.nodes {
		if status, listed := statuses[name]; listed {
			n.observe(status, r.membersChecked)
		} else {
			n.gone = !r.agent.ResultsHidden() // ACLs may hide nodes from the caller
		}
	}
	return nil
}

// lost returns the nodes that failed or left before they finished. A node that was wrongly declared failed can still
// reply while others are outstanding.
func (r *execReport) lost() (names []string) {
	for name, n := range r.nodes {
		if n.gone && !n.done {
			names = append(names, terminal.Printable(name))
		}
	}
	slices.Sort(names)
	return names
}

// finalReadTimeout limits the last read of the replies. It is longer than an election.
const finalReadTimeout = 10 * time.Second

// listKeys blocks until the job's keys change after index, and returns them. After limit it returns
// context.DeadlineExceeded.
func (r *execReport) listKeys(ctx context.Context, index uint64, limit time.Duration) (names []string, at uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	read := client.Read{Path: "/v1/kv/", Key: r.base + "/", Query: url.Values{"keys": {""}}}
	body, at, err := r.agent.Blocking(ctx, read, index)
	if err == nil && body != nil {
		err = json.Unmarshal(body, &names)
	}
	return names, at, err
}

// handleKeys prints the replies in new keys. The keys are sorted, so those of a node come in the order ack, exit, out.
func (r *execReport) handleKeys(ctx context.Context, names []string) (fresh bool, err error) {
	var exits []string
	for _, name := range names {
		node, what, found := strings.Cut(strings.TrimPrefix(name, r.base+"/"), "/")
		if !found || r.seen[name] {
			continue
		}
		r.seen[name], fresh = true, true
		if r.nodes[node] == nil {
			r.nodes[node] = &execNode{}
			if r.verbose {
				r.printLine("==> %s: acknowledged", node)
			}
		}
		switch {
		case what == "exit":
			exits = append(exits, node)
		case strings.HasPrefix(what, "out/"):
			pair, err := r.agent.Key(ctx, name, client.Query{})
			if err != nil {
				return fresh, err
			}
			r.output(node, string(pair.Value))
		}
	}
	for _, node := range exits { // print exit codes after all output
		pair, err := r.agent.Key(ctx, r.base+"/"+node+"/exit", client.Query{})
		if err != nil {
			return fresh, err
		}
		r.exit(node, string(pair.Value))
	}
	return fresh, nil
}

// output prints the complete lines of a chunk of output and keeps the rest.
func (r *execReport) output(node, text string) {
	n := r.nodes[node]
	lines := strings.Split(n.partial+text, "\n")
	n.partial = lines[len(lines)-1]
	for _, line := range lines[:len(lines)-1] {
		r.printLine("%s: %s", node, strings.ReplaceAll(line, "\t", "    "))
	}
}

func (r *execReport) exit(node, value string) {
	n := r.nodes[node]
	if n.done {
		return
	}
	if n.partial != "" {
		r.output(node, "\n")
	}
	code, err := strconv.Atoi(value)
	if err != nil || code != 0 {
		r.failed++
	}
	n.done = true
	r.done++
	r.printLine("==> %s: finished with exit code %s", node, value)
}

func (r *execReport) printLine(format string, args ...any) {
	r.status.Clear()
	fmt.Fprintln(r.stdout, terminal.OneLine(fmt.Sprintf(format, args...)))
}

// end prints the summary. It returns an error unless the command succeeded on every node.
func (r *execReport) end(outstanding int) error {
	r.ended = true
	r.printLine("%d / %d node(s) completed / acknowledged", r.done, len(r.nodes))
	lost := r.lost()
	switch {
	case len(r.nodes) == 0:
		return errors.New("no node accepted the command: check that disable_remote_exec is false there and, with ACLs, that the agents' tokens have key:write on " + strconv.Quote(path.Dir(r.base)))
	case len(lost) > 0 && len(lost) == outstanding:
		return fmt.Errorf("%d node(s) left the cluster or failed before the command had ended: %s", outstanding, strings.Join(lost, ", "))
	case outstanding > 0:
		return fmt.Errorf("%d node(s) did not complete in time", outstanding)
	case r.failed > 0:
		return fmt.Errorf("the command failed on %d node(s)", r.failed)
	}
	return nil
}
