package child

import (
	"fmt"
	"strings"
	"sync"
	"time"
)

// killWait is how long Run waits for a program after SIGKILL. A process that waits for a disk, or for a request that a
// FUSE server has already taken, does not end until that wait does.
const killWait = time.Second

// stuck has the process IDs of the programs that have outlived SIGKILL, by their arguments.
//
// Each of them occupies a thread of this process. If a check added one at each run, the agent would reach its limit of
// threads within hours, and crash. That limit is for the whole process, so this list is too.
var stuck sync.Map

func stuckKey(args []string) string { return strings.Join(args, "\x00") }

// abandon lists a program as stuck until ended is closed.
func abandon(args []string, pid int, ended <-chan struct{}) {
	key := stuckKey(args)
	stuck.Store(key, pid)

	go func() {
		<-ended
		stuck.CompareAndDelete(key, pid)
	}()
}

// refuseIfStuck fails while an earlier run of a program is stuck.
func refuseIfStuck(args []string) error {
	pid, isStuck := stuck.Load(stuckKey(args))
	if !isStuck {
		return nil
	}

	return fmt.Errorf("not started, because an earlier run (process %d) was killed and has not ended. "+
		"It probably waits for a disk or a mount that hangs", pid)
}
