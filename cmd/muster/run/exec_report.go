package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
)

// execReport prints the replies of the nodes as they arrive.
type execReport struct {
	agent          *client.Client
	base           string // prefix of the job's keys
	wait, timeout  time.Duration
	verbose        bool
	stdout         io.Writer
	status         *console.StatusLine
	nodes          map[string]*execNode
	seen           map[string]bool // keys already handled
	done, failed   int
	membersChecked time.Time // last check for failed nodes
}

// execNode is the state of a node that has acknowledged the job.
type execNode struct {
	partial string // incomplete last line of output
	done    bool
	gone    bool // not an alive member at the last check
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
			found, err := r.handleKeys(ctx, names)
			if err != nil {
				return err
			}
			if index = at; found {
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
			if found, err := r.handleKeys(ctx, names); err != nil {
				return err
			} else if !found {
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
	if time.Since(r.membersChecked) < memberCheckInterval {
		return nil
	}
	members, err := r.agent.Members(ctx, false, "")
	if err != nil {
		return err
	}
	alive := map[string]bool{}
	for _, m := range members {
		alive[m.Name] = api.MemberStatus(m.Status) == api.MemberAlive
	}
	r.membersChecked = time.Now()
	for name, n := range r.nodes {
		is, listed := alive[name]
		n.gone = !is && (listed || !r.agent.ResultsHidden()) // ACLs may hide nodes from the caller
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
func (r *execReport) handleKeys(ctx context.Context, names []string) (news bool, err error) {
	var exits []string
	for _, name := range names {
		node, what, found := strings.Cut(strings.TrimPrefix(name, r.base+"/"), "/")
		if !found || r.seen[name] {
			continue
		}
		r.seen[name], news = true, true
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
				return news, err
			}
			r.output(node, string(pair.Value))
		}
	}
	for _, node := range exits { // print exit codes after all output
		pair, err := r.agent.Key(ctx, r.base+"/"+node+"/exit", client.Query{})
		if err != nil {
			return news, err
		}
		r.exit(node, string(pair.Value))
	}
	return news, nil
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
	fmt.Fprintln(r.stdout, terminal.Printable(fmt.Sprintf(format, args...)))
}

// end prints the summary. It returns an error unless the command succeeded on every node.
func (r *execReport) end(outstanding int) error {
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
