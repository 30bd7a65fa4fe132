package child

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// processes lists /proc. It skips unreadable entries, which have just exited or belong to other users.
func processes() (found []process) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	entries, _ := dir.Readdirnames(-1) // a partial list is returned with the error
	for _, name := range entries {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		text, err := os.ReadFile("/proc/" + name + "/stat")
		if err != nil {
			continue
		}
		// The name is in parentheses and may hold any character.
		open, exit := strings.IndexByte(string(text), '('), strings.LastIndexByte(string(text), ')')
		if open < 0 || exit < open {
			continue
		}
		p, state := process{pid: pid, name: string(text[open+1 : exit])}, ""
		if _, err := fmt.Sscan(string(text[exit+1:]), &state, &p.parent, &p.group); err == nil && state != "Z" && state != "X" {
			found = append(found, p)
		}
	}
	return found
}

// canListProcesses reports whether processes works on this system.
const canListProcesses = true

// becomeSubreaper makes this process adopt its orphaned descendants.
func becomeSubreaper() error {
	_ = os.WriteFile("/proc/self/comm", []byte(supervisorName), 0) // the name that ps and killall see
	return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
}

// supervisedAttr gives the program its own process group, and kills it if the supervisor dies.
func supervisedAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// executable returns a path to the running binary that works even after the file was replaced.
func executable() (string, error) { return "/proc/self/exe", nil }
