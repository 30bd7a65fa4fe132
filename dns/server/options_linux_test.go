package server_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"muster/contrib/testkit/testwait"
	"muster/dns/client"
	"muster/dns/dnstest"
	"muster/dns/resolve"
	"muster/dns/server"
)

// option is a socket option.
type option struct{ level, name uint32 }

// TestKernelLacksOption serves on a kernel that refuses socket options, as gVisor does.
func TestKernelLacksOption(t *testing.T) {
	fragmentation := []option{{unix.IPPROTO_IP, unix.IP_MTU_DISCOVER}, {unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER}}
	ecn := []option{{unix.IPPROTO_IP, unix.IP_RECVTOS}, {unix.IPPROTO_IPV6, unix.IPV6_RECVTCLASS}}
	sharing := []option{{unix.SOL_SOCKET, unix.SO_REUSEPORT}}
	buffers := []option{{unix.SOL_SOCKET, unix.SO_RCVBUF}, {unix.SOL_SOCKET, unix.SO_SNDBUF}}

	for _, row := range []struct {
		name     string
		refused  []option
		errno    unix.Errno
		warnings int
		fails    bool
	}{
		{name: "fragmentation is unknown", refused: fragmentation, errno: unix.ENOPROTOOPT, warnings: 1},
		{name: "fragmentation is not supported", refused: fragmentation, errno: unix.EOPNOTSUPP, warnings: 1},
		{name: "another error", refused: fragmentation, errno: unix.EPERM, fails: true},
		{name: "no ECN", refused: ecn, errno: unix.ENOPROTOOPT},
		{name: "no shared ports", refused: sharing, errno: unix.ENOPROTOOPT},
		{name: "no sizes of buffers", refused: buffers, errno: unix.ENOPROTOOPT},
	} {
		t.Run(row.name, func(t *testing.T) {
			if !inOwnProcess(t) {
				return
			}

			_, inherited := socketPair(t, "127.0.0.1", server.SocketName)
			refuseOptions(t, row.refused, row.errno)

			s, log, err := serverOn(t, []string{"127.0.0.1:0"}, inherited)
			if row.fails {
				if !errors.Is(err, row.errno) {
					t.Errorf("the start ends with %v, want %v", err, row.errno)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}

			if strings.Count(log, "\n") != row.warnings || strings.Count(log, "lacks IP_MTU_DISCOVER") != row.warnings {
				t.Errorf("want %d warnings, got:\n%s", row.warnings, log)
			}

			s.Start()
			for _, addr := range s.Addrs() {
				burst(t, addr)
			}

			secure, cfg := serveSecure(t, dnstest.SourceOf(dnstest.Catalog(t, dnstest.SmallWorld)), nil)
			overQUIC := client.Options{TLS: cfg, QUIC: true, Timeout: testwait.Timeout}
			reply, err := client.Query(t.Context(), secure.QUICAddrs()[0].String(), "web.service.consul", "A", overQUIC)
			if err != nil || len(reply.Answer) != 1 {
				t.Errorf("over QUIC: %v, %v", reply, err)
			}
		})
	}
}

// An address for containers stays closed if the kernel only pretends to filter it.
func TestKernelIgnoresFilter(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}

	const success = 0
	refuseOptions(t, []option{{unix.SOL_SOCKET, unix.SO_ATTACH_FILTER}}, success)

	cfg := configWith(func(c *resolve.Config) { c.ContainerAddrs = []string{"127.0.0.1:0"} })
	cfg.Addrs = nil
	s := startForContainers(t, nil, &[]int{loopbackLink}, cfg)

	if open := s.ContainerAddrs(); len(open) > 0 {
		t.Errorf("%v is open without a filter", open)
	}
	if status := s.Listen(cfg); len(status) != 1 || !strings.Contains(fmt.Sprint(status[0].Err), "ignores socket filters") {
		t.Errorf("Listen does not say why the address is closed: %v", status)
	}
}

// inOwnProcess reports whether this process runs only the test t. Otherwise it starts such a process, and gives t its
// result.
func inOwnProcess(t *testing.T) bool {
	t.Helper()
	const variable = "MUSTER_TEST_OWN_PROCESS"
	if os.Getenv(variable) == t.Name() {
		return true
	}

	child := exec.Command(os.Args[0], "-test.v", "-test.run=^"+strings.ReplaceAll(t.Name(), "/", "$/^")+"$")
	child.Env = append(os.Environ(), variable+"="+t.Name())
	out, err := child.CombinedOutput()

	switch {
	case err == nil && strings.Contains(string(out), "--- SKIP: "+t.Name()):
		t.Skipf("%s", out)
	case err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()):
		t.Errorf("%v:\n%s", err, out)
	}

	return false
}

// refuseOptions makes setsockopt fail for some options, in all threads and until the process ends. See seccomp(2).
func refuseOptions(t *testing.T, options []option, errno unix.Errno) {
	t.Helper()
	if runtime.GOARCH != "amd64" && runtime.GOARCH != "arm64" {
		t.Skip("the filter knows the system calls of amd64 and arm64 only")
	}

	const call, level, name = 0, 24, 32 // offsets in struct seccomp_data
	var program []bpf.Instruction
	for _, o := range options {
		program = append(program,
			bpf.LoadAbsolute{Off: call, Size: 4}, bpf.JumpIf{Val: unix.SYS_SETSOCKOPT, SkipFalse: 5},
			bpf.LoadAbsolute{Off: level, Size: 4}, bpf.JumpIf{Val: o.level, SkipFalse: 3},
			bpf.LoadAbsolute{Off: name, Size: 4}, bpf.JumpIf{Val: o.name, SkipFalse: 1},
			bpf.RetConstant{Val: unix.SECCOMP_RET_ERRNO | uint32(errno)})
	}
	program = append(program, bpf.RetConstant{Val: unix.SECCOMP_RET_ALLOW})

	assembled, err := bpf.Assemble(program)
	if err != nil {
		t.Fatal(err)
	}

	filter := make([]unix.SockFilter, len(assembled))
	for i, in := range assembled {
		filter[i] = unix.SockFilter{Code: in.Op, Jt: in.Jt, Jf: in.Jf, K: in.K}
	}

	runtime.LockOSThread() // both calls must come from one thread
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Skip("this kernel allows no seccomp filter: ", err)
	}

	value := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, failed := unix.Syscall(unix.SYS_SECCOMP,
		unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_TSYNC, uintptr(unsafe.Pointer(value)))
	if failed != 0 {
		t.Skip("this kernel allows no seccomp filter: ", failed)
	}
}
