package enroll

import (
	"errors"
	"fmt"
	"io"
	"os"

	"muster/catalog/enrolment"
	"muster/cmd/internal/image"
	"muster/cmd/internal/terminal"
)

// The two invitations of init look alike, so people paste the wrong one. The host cannot tell whether the mistake is
// this invitation or the earlier one. So it changes nothing, and gives the steps for both cases.

// errIsClient refuses the servers' invitation on a client of an open cluster.
var errIsClient = errors.New("this host is a client by its files, and the invitation is for a server. Use the invitation for clients")

// errIsServer refuses the clients' invitation on a server.
func (h *host) errIsServer() error {
	return errors.New("this host is a server by its files, and the invitation is for a client. Nothing was changed.\n" + h.adviceForServer())
}

// warnOfOtherRole says how an enrolled host gets the role of an invitation that it does not use.
func (h *host) warnOfOtherRole(w io.Writer, invited enrolment.Role) {
	switch {
	case invited == roleOf(h.earlier.Server):
	case invited == enrolment.Server:
		fmt.Fprintf(w, "Warning: the invitation is for a server. To make this client one, enroll it with "+
			"`muster invite create -role server -node %s`.\n", terminal.ShellWord(h.before.NodeName))
	default:
		fmt.Fprintf(w, "Warning: the invitation is for a client.\n%s\n", h.adviceForServer())
	}
}

func (h *host) adviceForServer() string {
	advice := "If it is meant to be a server, it needs the invitation for servers."
	if h.data.has("raft") {
		advice = "If it is meant to be a server, stop here. These steps take its vote and its data from the cluster, " +
			"and it may have the only copy."
	}

	advice += "\nTo make it a client:"
	for i, step := range h.stepsToClient() {
		advice += fmt.Sprintf("\n  %d. %s", i+1, step)
	}
	return advice
}

// stepsToClient starts with leave. A server that just stops keeps its vote, and a cluster of two then has no leader.
func (h *host) stepsToClient() []string {
	hasRun := h.data.has("raft")
	enrolled := h.data.has(doneFile)

	sudo := image.Sudo(os.Getenv)

	var steps []string
	if hasRun {
		steps = append(steps, "Here, while the agent runs: "+sudo+"muster leave")
	}
	if enrolled {
		steps = append(steps, "On the first server: "+sudo+"muster host revoke "+terminal.ShellWord(h.before.NodeName))
	}
	if hasRun || enrolled {
		steps = append(steps, fmt.Sprintf("Here, as root, once the agent has stopped: mkdir -m 700 %[2]s && mv %[1]s/* %[2]s",
			terminal.ShellWord(h.data.Name()), terminal.ShellWord(h.data.Name()+".server")))
	}
	if h.before.Server {
		steps = append(steps, fmt.Sprintf(`Remove "server" and the other settings of servers from your files in %s.`, h.conf.Name()))
	}

	steps = append(steps, "Run this command again.")
	if hasRun {
		steps = append(steps, "When the cluster is healthy, delete the moved files. They hold its secrets.")
	}
	return steps
}
