//go:build linux && long

package replay

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/contrib/cluster/fleet"
)

// hostNumbers maps each host of the cluster to the N of its address in the manual, 10.0.0.N.
var hostNumbers = map[string]int{"server1": 1, "server2": 2, "server3": 3, "server4": 4, "server5": 5, "server6": 6, "web1": 11}

// A sandbox uses the networks 127.secondOctet.2N and 127.secondOctet.2N+1, where N counts the sandboxes.
// The octet is random so that concurrent runs do not collide.
var (
	secondOctet = 20 + rand.IntN(200)
	sandboxes   atomic.Int32
)

// sandbox runs the blocks of one page that share a setting.
type sandbox struct {
	t           *testing.T
	dir         string
	defaultHost string // host of a prompt without a name
	hosts       map[string]*host
	killers     []func() // kill the background commands
}

// host simulates a machine of the manual with a directory and two addresses, and uses the default ports. bind replaces
// 10.0.0.N, and client replaces 127.0.0.1.
type host struct {
	name, dir, bind, client string
	flags                   []string
	agent                   *fleet.Process // nil before the first start
	in, out                 *strings.Replacer
}

func newSandbox(t *testing.T, setting, muster, config string) *sandbox {
	t.Helper()
	s := &sandbox{t: t, dir: t.TempDir(), hosts: map[string]*host{}}
	t.Cleanup(s.close)
	a, b := secondOctet, 2*sandboxes.Add(1)
	switch setting {
	case "cluster":
		s.defaultHost = "server1"
		for name, n := range hostNumbers {
			h := &host{name: name, bind: fmt.Sprintf("127.%d.%d.%d", a, b, n), client: fmt.Sprintf("127.%d.%d.%d", a, b+1, n)}
			if name != "web1" {
				h.flags = []string{"-server", "-bootstrap-expect", "3"}
			}
			s.hosts[name] = h
		}
	case "dev":
		s.defaultHost = "vm"
		s.hosts["vm"] = &host{name: "vm", bind: fmt.Sprintf("127.%d.%d.1", a, b), client: fmt.Sprintf("127.%d.%d.1", a, b), flags: []string{"-dev"}}
	case "shell":
		s.defaultHost = "vm"
		s.hosts["vm"] = &host{name: "vm", client: "127.0.0.1"}
	}
	must(t, os.MkdirAll(filepath.Join(s.dir, "bin"), 0o700), os.MkdirAll(filepath.Join(s.dir, "work"), 0o700),
		os.Symlink(muster, filepath.Join(s.dir, "bin/muster")),
		os.WriteFile(filepath.Join(s.dir, ".curlrc"), []byte("no-progress-meter\n"), 0o600)) // as on a terminal
	for _, h := range s.hosts {
		h.dir = filepath.Join(s.dir, h.name)
		h.translate(s.hosts)
		must(t, os.MkdirAll(h.dir+"/var/lib", 0o700))
		s.write(h, "/etc/muster.d/muster.json", config)
	}
	s.start(setting)
	return s
}

// start starts the agents of a setting and waits until they are ready.
func (s *sandbox) start(setting string) {
	s.t.Helper()
	switch setting {
	case "dev":
		files, err := filepath.Glob(filepath.Join(repoRoot, "contrib/example/*.json"))
		must(s.t, err)
		for _, f := range files {
			text, err := os.ReadFile(f)
			must(s.t, err)
			s.write(s.hosts["vm"], "/etc/muster.d/"+filepath.Base(f), string(text))
		}
		s.step("start vm")
		s.step("$ muster kv put ready && muster kv delete ready")
	case "cluster":
		for _, name := range []string{"server1", "server2", "server3", "web1"} {
			s.step("start " + name)
		}
		s.step("$ muster operator autopilot health && [ $(muster members | grep -c alive) = 4 ]")
		s.step("web1$ muster kv get -keys")
	}
}

// translate builds the replacers between the manual's paths and addresses and the real ones.
func (h *host) translate(all map[string]*host) {
	pairs := [][2]string{{"/etc/muster.d", h.dir + "/etc/muster.d"}, {"/var/lib/muster", h.dir + "/var/lib/muster"}}
	if len(all) > 1 {
		for name, n := range hostNumbers {
			pairs = append(pairs, [2]string{fmt.Sprintf("10.0.0.%d", n), all[name].bind})
		}
		slices.SortFunc(pairs[2:], func(a, b [2]string) int { return len(b[0]) - len(a[0]) }) // 10.0.0.11 before 10.0.0.1
	}
	pairs = append(pairs, [2]string{"127.0.0.1", h.client})
	var in, out []string
	for _, p := range pairs {
		in, out = append(in, p[0], p[1]), append(out, p[1], p[0])
	}
	h.in, h.out = strings.NewReplacer(in...), strings.NewReplacer(out...)
}

// write creates a file on a host. A relative path is in the working directory of the commands.
func (s *sandbox) write(h *host, path, text string) {
	s.t.Helper()
	path = h.in.Replace(path)
	if !filepath.IsAbs(path) {
		path = filepath.Join(s.dir, "work", path)
	} else if !strings.HasPrefix(path, s.dir) {
		s.t.Fatalf("%s is not a path of a host", path)
	}
	must(s.t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(h.in.Replace(text)), 0o600))
}

// step runs one step of a replay directive.
func (s *sandbox) step(line string) {
	s.t.Helper()
	if c, err := parseCommands([]string{line}); err == nil {
		must(s.t, fleet.Await(s.t.Context(), func(context.Context) error {
			out, err := s.run(c[0])
			if err != nil {
				err = fmt.Errorf("%s: %w: %s", line, err, out)
			}
			return err
		}))
		return
	}
	verb, rest, _ := strings.Cut(line, " ")
	name, flags, _ := strings.Cut(rest, " ")
	h := s.hosts[name]
	switch {
	case line == "end":
		for _, end := range s.killers {
			end()
		}
		s.killers = nil
	case h == nil:
		s.t.Fatalf("unknown step %q", line)
	case verb == "start":
		must(s.t, h.start(filepath.Join(s.dir, "bin/muster"), strings.Fields(h.in.Replace(flags))))
	case verb == "stop":
		must(s.t, h.agent.Stop(syscall.SIGTERM))
	case verb == "kill":
		must(s.t, h.agent.Stop(syscall.SIGKILL))
	case verb == "wipe":
		must(s.t, os.RemoveAll(h.dir+"/var/lib/muster"))
	default:
		s.t.Fatalf("unknown step %q", line)
	}
}

// start starts the host's agent.
func (h *host) start(muster string, flags []string) (err error) {
	args := slices.Concat([]string{"agent", "-config-dir", h.dir + "/etc/muster.d", "-node", h.name, "-bind", h.bind, "-client", h.client}, h.flags, flags)
	h.agent, err = fleet.StartProcess(exec.Command(muster, args...), h.dir+"/log")
	return err
}

// run runs a command in bash. It returns the output with the manual's paths and addresses.
func (s *sandbox) run(c command) (string, error) {
	s.t.Helper()
	h := s.hosts[c.host]
	if c.host == "" {
		h = s.hosts[s.defaultHost]
	}
	if h == nil {
		s.t.Fatalf("unknown host in the prompt %s$", c.host)
	}
	out, err := os.CreateTemp(s.dir, "out")
	must(s.t, err)
	defer out.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	text := h.in.Replace(c.text)
	if strings.HasPrefix(text, "curl -N") { // it never exits
		text = "timeout 2 " + text
	}
	cmd := exec.CommandContext(ctx, "bash", "-c", text)
	cmd.Stdout, cmd.Stderr = out, out // with a pipe, Wait would wait for background commands
	cmd.Dir = filepath.Join(s.dir, "work")
	if strings.HasPrefix(text, "go ") {
		cmd.Dir = repoRoot
	}
	cmd.Env = append(os.Environ(), "LC_ALL=C", "CURL_HOME="+s.dir, "MUSTER_HTTP_ADDR="+h.client+":8500", "PATH="+s.dir+"/bin:"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return "", err
	}
	inBackground := strings.HasSuffix(text, "&")
	if inBackground {
		s.killers = append(s.killers, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }) // the group may have exited
	}
	err = cmd.Wait()

	printed := func() string {
		output, err := os.ReadFile(out.Name())
		must(s.t, err)
		return h.out.Replace(string(output))
	}
	if err == nil && inBackground && len(c.want) > 0 {
		err = fleet.Await(ctx, func(context.Context) error {
			if !outputMatches(c, printed()) {
				return errors.New("the background command has not printed its lines")
			}
			return nil
		})
	}
	return printed(), err
}

func (s *sandbox) close() {
	for _, end := range s.killers {
		end()
	}
	for _, h := range s.hosts {
		if err := h.agent.Stop(syscall.SIGKILL); err != nil {
			s.t.Error(err)
		}
		if log, err := os.ReadFile(h.dir + "/log"); err == nil && s.t.Failed() {
			s.t.Logf("end of the log of %s:\n%s", h.name, log[max(0, len(log)-1000):])
		}
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
