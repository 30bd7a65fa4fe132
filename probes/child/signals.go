package child

import (
	"os"
	"os/signal"
	"syscall"
)

// TerminationSignals returns the signals by which users stop a command: Ctrl-C, Ctrl-\, kill and a closed terminal. It
// omits SIGHUP under nohup, so that this process and its children keep ignoring it.
func TerminationSignals() []os.Signal {
	all := []os.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		all = append(all, syscall.SIGHUP)
	}
	return all
}
