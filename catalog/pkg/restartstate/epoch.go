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

// singleProgram lists init processes that run only one program in a container.
var singleProgram = []string{"tini", "docker-init", "podman-init", "catatonit", "dumb-init"}

// Epoch identifies the period during which the programs beside this process can have kept running. proc is the mount
// point of procfs. The result is empty if the system does not say, as outside Linux.
//
// An epoch is one boot of the host. In a container it also ends with PID 1, which takes the other programs with it. PID
// 1 does not count if the agent is its container's only program, because the checked programs then run elsewhere.
func Epoch(proc string) string {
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

// startTime extracts a process's start time, in clock ticks since boot, from its stat file.
func startTime(stat string) string {
	const field = 19 // field 22, counted from field 3, which follows the name; the name may contain blanks
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) <= field {
		return ""
	}
	if _, err := strconv.ParseUint(fields[field], 10, 64); err != nil {
		return ""
	}
	return fields[field]
}
