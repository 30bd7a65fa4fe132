// Package launcher turns a new copy of this executable into another program, so that the copy waits for that program's
// files, and its parent does not.
//
// Suppose that a check's script is on an NFS mount whose server is gone. On Linux, Go starts a program with vfork, which
// suspends the calling thread until the kernel has loaded the program and its interpreter. The runtime cannot interrupt
// that thread, so the next garbage collection waits for it, with all other goroutines stopped. The agent would answer no
// more queries. Its own executable is safe to start, because the agent runs from it anyway.
//
// /usr/bin/env could do the same job, but it passes a file that is no program to the shell. An empty script would then
// pass its check, and every other failure to start would look like an exit code of the program.
//
// The launcher runs in an init function, and this package imports nothing but syscall. Go therefore gets to it before
// nearly all other packages, whose initialization would add ten milliseconds to every run of a check. It also means that
// every binary which can start a launcher, including a test's, can be one.
package launcher

import "syscall"

const (
	// Name is argument 0 of a launcher. The program and its arguments follow.
	Name = "muster-launcher"
	// PathVariable must be in a launcher's environment. Its value is the PATH in which to look for the program.
	PathVariable = "MUSTER_LAUNCHER_PATH"
	// ReportVariable must be there too. Its value is the number of a descriptor, which is closed when the program starts.
	// If the program cannot start, the launcher first writes one byte with the errno, followed by the file that it has
	// tried. No file follows if the program is not in PATH.
	ReportVariable = "MUSTER_LAUNCHER_REPORT"
)

// exitNotStarted is what shells use too.
const exitNotStarted = 127

func init() {
	searchPath, isLauncher := syscall.Getenv(PathVariable)
	if !isLauncher {
		return
	}

	// The variable alone must not be enough, because sudo may let it through for a user who may run only one command.
	args, err := ownArguments()
	if err == nil && (len(args) < 2 || args[0] != Name) {
		return
	}

	report := reportDescriptor()
	syscall.CloseOnExec(report)

	file := argumentsFile
	if err == nil {
		file, err = launch(args[1:], searchPath)
	}

	errno, _ := err.(syscall.Errno)                                    // system calls return nothing else
	_, _ = syscall.Write(report, append([]byte{byte(errno)}, file...)) // it fails only if the parent is gone
	syscall.Exit(exitNotStarted)
}

// reportDescriptor parses ReportVariable without strconv, which this package may not import.
func reportDescriptor() (fd int) {
	digits, _ := syscall.Getenv(ReportVariable)
	for _, digit := range digits {
		fd = 10*fd + int(digit-'0')
	}
	return fd
}

// launch replaces this process by a program. It returns only if that fails, with the file that it has tried.
func launch(args []string, searchPath string) (file string, err error) {
	file = find(args[0], searchPath)
	if file == "" {
		return "", syscall.ENOENT
	}

	for _, name := range []string{PathVariable, ReportVariable} {
		if err := syscall.Unsetenv(name); err != nil {
			return file, err
		}
	}

	return file, withoutEINTR(func() error { return syscall.Exec(file, args, syscall.Environ()) })
}

// find returns the file of a program, or "". Like exec.LookPath, it never takes one from a relative directory in PATH.
func find(program, searchPath string) string {
	if len(split(program, '/')) > 1 {
		return program
	}

	for _, dir := range split(searchPath, ':') {
		file := dir + "/" + program
		if dir != "" && dir[0] == '/' && isExecutable(file) {
			return file
		}
	}
	return ""
}

func isExecutable(file string) bool {
	const mayExecute = 1 // X_OK

	var info syscall.Stat_t
	err := withoutEINTR(func() error { return syscall.Stat(file, &info) })
	if err != nil || info.Mode&syscall.S_IFMT == syscall.S_IFDIR {
		return false
	}
	return withoutEINTR(func() error { return syscall.Access(file, mayExecute) }) == nil
}

// withoutEINTR repeats a call that a signal has interrupted. Go's runtime sends such signals to a thread that takes long.
func withoutEINTR(call func() error) error {
	for {
		if err := call(); err != syscall.EINTR {
			return err
		}
	}
}

const argumentsFile = "/proc/self/cmdline"

// ownArguments returns what os.Args will be.
func ownArguments() ([]string, error) {
	fd, err := syscall.Open(argumentsFile, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer syscall.Close(fd)

	var text []byte
	for buf := make([]byte, 4096); ; {
		n, err := syscall.Read(fd, buf)
		if err != nil {
			return nil, err
		}
		if n == 0 {
			break
		}
		text = append(text, buf[:n]...)
	}

	// Each argument ends with a zero byte, unless an old kernel has cut the list short.
	args := split(string(text), 0)
	last := len(args) - 1
	if args[last] != "" {
		return nil, syscall.E2BIG
	}
	return args[:last], nil
}

// split is strings.Split, which this package may not import.
func split(text string, separator byte) (parts []string) {
	start := 0
	for i := range len(text) {
		if text[i] == separator {
			parts = append(parts, text[start:i])
			start = i + 1
		}
	}
	return append(parts, text[start:])
}
