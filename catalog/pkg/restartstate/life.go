package restartstate

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// singleProgram are the names of init processes that run one program, which then is the only
// one of its container.
var singleProgram = []string{"tini", "docker-init", "podman-init", "catatonit", "dumb-init"}

// Life names the time since when the programs beside this process can have been running. proc is
// where procfs is mounted. Empty: the system does not tell, as on anything but Linux.
//
// It is the boot of the host. In a container it is also the life of PID 1, because the
// programs beside the agent die with that. PID 1 does not count if the agent is the only program of its
// container: then the programs that it checks are elsewhere, and outlive it.
func Life(proc string) string {
	boot := read(proc, "sys/kernel/random/boot_id")
	if boot == "" {
		return ""
	}
	self, first := os.Getpid(), ""
	alone := self == 1 || os.Getppid() == 1 && slices.Contains(singleProgram, read(proc, "1/comm"))
	if !alone {
		first = startTime(read(proc, "1/stat"))
	}
	sum := sha256.Sum256([]byte(boot + " " + first))
	return hex.EncodeToString(sum[:8])
}

func read(proc, name string) string {
	data, err := os.ReadFile(filepath.Join(proc, name))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// startTime returns when a process started, in clock ticks since the boot, from its stat file.
func startTime(stat string) string {
	const field = 19 // 22nd of all; those after the name, which may hold blanks, begin with the 3rd
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= field {
		return ""
	}
	if _, err := strconv.ParseUint(fields[field], 10, 64); err != nil {
		return ""
	}
	return fields[field]
}
