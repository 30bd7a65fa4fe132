package child

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"muster/contrib/testkit/testwait"
	"muster/probes/child/internal/launcher"
)

func writeProgram(t *testing.T, path, text string, mode os.FileMode) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

// hang makes every attempt to open a file wait, as a dead mount does, by taking a lease on it. The function that it
// returns reports whether somebody waits. The stage accidents uses a real mount.
func hang(t *testing.T, path string) (isAwaited func() bool) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })

	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skipf("this file system has no leases: %v", err)
	}
	return func() bool {
		lease, err := unix.FcntlInt(f.Fd(), unix.F_GETLEASE, 0)
		return err == nil && lease != unix.F_WRLCK
	}
}

func TestAProgramThatCannotBeLoadedStopsNothingElse(t *testing.T) {
	for _, hanging := range []string{"script", "interpreter"} {
		t.Run(hanging, func(t *testing.T) {
			t.Chdir(t.TempDir()) // "#!" cannot name a path with a space
			writeProgram(t, "interpreter", "#!/bin/sh\n", 0o700)
			writeProgram(t, "script", "#!./interpreter\n", 0o700)
			isAwaited := hang(t, hanging)

			ctx, cancel := context.WithCancelCause(t.Context())
			result := make(chan error)
			go func() {
				_, err := Run(ctx, Command{Args: []string{"./script"}})
				result <- err
			}()
			testwait.Until(t, "the kernel to wait for the file", isAwaited)

			runtime.GC() // it needs every thread of this process
			timeout := errors.New("timeout")
			cancel(timeout)

			if err := <-result; !errors.Is(err, timeout) || !strings.Contains(err.Error(), "before the program had started") {
				t.Errorf("got %v", err)
			}
		})
	}
}

// The launcher must not be more lenient than the kernel, or a broken check would pass.
func TestWhatIsNoProgramDoesNotStart(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		mode       os.FileMode
		want       error
	}{
		{"an empty script", "", 0o700, syscall.ENOEXEC},
		{"a script without #!", "exit 0\n", 0o700, syscall.ENOEXEC},
		{"a script with a missing interpreter", "#!/no/such/shell\n", 0o700, syscall.ENOENT},
		{"a script that is not executable", "#!/bin/sh\n", 0o600, syscall.EACCES},
	} {
		path := writeProgram(t, filepath.Join(t.TempDir(), "check"), tc.text, tc.mode)

		exit, err := Run(t.Context(), Command{Args: []string{path}})

		direct := exec.Command(path).Run()
		if !errors.Is(err, tc.want) || err.Error() != direct.Error() || exit.Success() {
			t.Errorf("%s: got %v, want %v", tc.name, err, direct)
		}
	}
}

func TestProgramsAreFoundInPath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"relative/check", "first/check", "second/check", "first/a=b", "first/-i", "nested/check/x"} {
		writeProgram(t, filepath.Join(dir, name), "#!/bin/sh\necho "+name, 0o700)
	}
	writeProgram(t, filepath.Join(dir, "plain/check"), "#!/bin/sh\n", 0o600)
	t.Setenv("PATH", strings.ReplaceAll("relative::D/missing:D/nested:D/plain:D/first:D/second", "D", dir))

	for _, program := range []string{"check", "a=b", "-i"} {
		var out bytes.Buffer
		_, err := Run(t.Context(), Command{Args: []string{program}, Env: []string{"PATH=" + dir + "/second"}, Stdout: &out})
		if want := "first/" + program + "\n"; err != nil || out.String() != want {
			t.Errorf("%s: got %q and %v, want %q", program, &out, err, want)
		}
	}

	for _, program := range []string{"absent", ""} {
		if _, err := Run(t.Context(), Command{Args: []string{program}}); !errors.Is(err, exec.ErrNotFound) {
			t.Errorf("%q: got %v", program, err)
		}
	}
}

func TestTheLauncherLeavesNoTrace(t *testing.T) {
	long := strings.Repeat("x", 10_000)
	script := `printf '[%s]' "$0" "$@" "${` + launcher.PathVariable + `-unset}" "$` + launcher.ReportVariable + `"; ` +
		`(echo >&3) 2>/dev/null || echo closed; ulimit -n; exit 127`
	args := []string{"/bin/sh", "-c", script, "name", "", "a b\n", long}

	var out bytes.Buffer
	exit, err := Run(t.Context(), Command{Args: args, Stdout: &out})

	direct, _ := exec.Command(args[0], args[1:]...).Output()
	if err != nil || exit.Code() != 127 || out.String() != string(direct) || !strings.Contains(out.String(), "[unset][]closed") {
		t.Errorf("got %v, %v and %.60q, want %.60q", exit, err, &out, direct)
	}
}

// The test runs itself with more descriptors, as a shell would for `muster watch ... 3>FILE`.
func TestProgramsInheritDescriptors(t *testing.T) {
	const secondRun = "with-descriptors" // an argument, because TestMain clears the environment
	if slices.Contains(os.Args, secondRun) {
		if _, err := Run(t.Context(), Command{Args: []string{"absent"}}); !errors.Is(err, exec.ErrNotFound) {
			t.Errorf("a missing program: got %v", err)
		}
		if _, err := Run(t.Context(), Command{Args: []string{"/bin/sh", "-c", "echo 3 >&3; echo 4 >&4"}}); err != nil {
			t.Error(err)
		}
		return
	}

	file, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", secondRun)
	cmd.ExtraFiles = slices.Repeat([]*os.File{file}, 9) // the report gets a number with two digits
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	if got, err := os.ReadFile(file.Name()); string(got) != "3\n4\n" {
		t.Errorf("the program wrote %q, %v", got, err)
	}
}

// A user whom sudo lets run one command of muster must not get another program by setting a variable.
func TestTheVariableAloneLaunchesNothing(t *testing.T) {
	cmd := exec.Command("/proc/self/exe", "-test.list=TestRunCannotStart")
	cmd.Env = append(os.Environ(), launcher.PathVariable+"=/bin")

	if out, err := cmd.Output(); err != nil || !strings.Contains(string(out), "TestRunCannotStart") {
		t.Errorf("got %q, %v", out, err)
	}
}
