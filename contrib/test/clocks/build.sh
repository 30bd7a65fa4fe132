#!/usr/bin/env bash
# Builds muster with a wall clock that a test can step, without touching the machine's. Only this build has that switch.
# time.Now adds the seconds that the file $MUSTER_TEST_CLOCK holds as decimal text. It reads the file again every 20 ms.
# The monotonic clock is not affected, as with a real step.
# Usage: contrib/test/clocks/build.sh DIRECTORY
set -euo pipefail
cd "$(dirname "$0")/../../.."

dir=$(realpath "$1")
package=$(go env GOROOT)/src/time

sed '/^func Now() Time {$/,/^}$/s/:= runtimeNow()$/:= steppedNow()/' "$package/time.go" >"$dir/time.go"
grep -q steppedNow "$dir/time.go" || { echo 'time.Now of this Go version does not call runtimeNow' >&2 && exit 1; }

cat >"$dir/stepped.go" <<'GO'
package time

import (
	"sync/atomic"
	"syscall"
)

var stepSeconds atomic.Int64

// A goroutine reads the file. Timers call Now on the scheduler's stack, where a system call crashes the program.
func init() {
	readStep()

	go func() {
		for {
			Sleep(20 * Millisecond)
			readStep()
		}
	}()
}

func steppedNow() (sec int64, nsec int32, mono int64) {
	sec, nsec, mono = runtimeNow()
	return sec + stepSeconds.Load(), nsec, mono
}

func readStep() {
	path, _ := syscall.Getenv("MUSTER_TEST_CLOCK")
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer syscall.Close(fd)

	var text [32]byte
	n, _ := syscall.Read(fd, text[:])
	if seconds, err := atoi(text[:max(n, 0)]); n > 0 && err == nil {
		stepSeconds.Store(int64(seconds))
	}
}
GO

echo "{\"Replace\": {\"$package/time.go\": \"$dir/time.go\", \"$package/stepped.go\": \"$dir/stepped.go\"}}" >"$dir/overlay.json"
CGO_ENABLED=0 go build -trimpath -overlay "$dir/overlay.json" -o "$dir/muster" ./cmd/muster
