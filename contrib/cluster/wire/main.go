//go:build linux

// Command wire connects network namespaces by links that can be delayed and cut while in use. It does not need netem,
// which many kernels lack.
//
// Usage: wire NAMESPACE=NETWORK ...
//
// Each namespace gets an interface "wire", which receives the packets for its NETWORK, such as 10.1.2.0/24. Standard
// input takes one command per line: "delay A B 40ms" delays both directions between two namespaces, "cut A B" drops all
// their packets, and "restore A B" ends that.
//
// It prints "ready" at the start, and one line after each command.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "wire:", err)
		os.Exit(1)
	}
}

// endpoint is the interface in one namespace.
type endpoint struct {
	name    string
	network netip.Prefix
	device  *os.File
}

// link is one direction between two endpoints.
type link struct {
	delay atomic.Int64 // time.Duration
	cut   atomic.Bool
	queue chan packet
}

type packet struct {
	data []byte
	due  time.Time
}

// backlog limits the packets in flight on a link. Further packets are dropped.
const backlog = 4096

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("name at least two namespaces, each as NAMESPACE=NETWORK")
	}
	var endpoints []*endpoint
	for _, arg := range args {
		name, text, _ := strings.Cut(arg, "=")
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return fmt.Errorf("%q is not NAMESPACE=NETWORK: %w", arg, err)
		}
		device, err := open(name)
		if err != nil {
			return fmt.Errorf("namespace %s: %w", name, err)
		}
		endpoints = append(endpoints, &endpoint{name, network, device})
	}
	links := map[[2]string]*link{}
	for _, from := range endpoints {
		for _, to := range endpoints {
			l := &link{queue: make(chan packet, backlog)}
			links[[2]string{from.name, to.name}] = l
			go l.deliver(to.device)
		}
	}
	for _, from := range endpoints {
		go from.read(endpoints, links)
	}
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		if err := execute(strings.Fields(lines.Text()), links); err != nil {
			return fmt.Errorf("%q: %w", lines.Text(), err)
		}
		fmt.Println("done")
	}
	return lines.Err()
}

func execute(words []string, links map[[2]string]*link) error {
	if len(words) < 3 {
		return errors.New("a command is: delay A B DURATION, cut A B, restore A B")
	}
	forward, reverse := links[[2]string{words[1], words[2]}], links[[2]string{words[2], words[1]}]
	if forward == nil || reverse == nil {
		return errors.New("no such namespaces")
	}
	switch {
	case words[0] == "delay" && len(words) == 4:
		d, err := time.ParseDuration(words[3])
		if err != nil {
			return err
		}
		forward.delay.Store(int64(d))
		reverse.delay.Store(int64(d))
	case words[0] == "cut", words[0] == "restore":
		forward.cut.Store(words[0] == "cut")
		reverse.cut.Store(words[0] == "cut")
	default:
		return errors.New("unknown command")
	}
	return nil
}

// read routes the packets of an interface to their links.
func (e *endpoint) read(endpoints []*endpoint, links map[[2]string]*link) {
	buf := make([]byte, 1<<16)
	for {
		n, err := e.device.Read(buf)
		if err != nil {
			fmt.Fprintln(os.Stderr, "wire:", e.name, err)
			os.Exit(1)
		}
		if n < 20 || buf[0]>>4 != 4 {
			continue
		}
		to := netip.AddrFrom4([4]byte(buf[16:20]))
		for _, other := range endpoints {
			if l := links[[2]string{e.name, other.name}]; other != e && other.network.Contains(to) && !l.cut.Load() {
				select {
				case l.queue <- packet{append([]byte(nil), buf[:n]...), time.Now().Add(time.Duration(l.delay.Load()))}:
				default:
				}
			}
		}
	}
}

// deliver writes each packet when it is due, in order.
func (l *link) deliver(to *os.File) {
	for p := range l.queue {
		time.Sleep(time.Until(p.due))
		if !l.cut.Load() {
			_, _ = to.Write(p.data) // the packet is lost if the interface is down
		}
	}
}

// open creates the interface in a namespace. The thread stays locked, so that it exits with its goroutine and is never
// reused.
func open(namespace string) (*os.File, error) {
	type result struct {
		file *os.File
		err  error
	}
	made := make(chan result)
	go func() {
		runtime.LockOSThread()
		file, err := tun(namespace)
		made <- result{file, err}
	}()
	r := <-made
	return r.file, r.err
}

func tun(namespace string) (*os.File, error) {
	forward, err := os.Open("/run/netns/" + namespace)
	if err != nil {
		return nil, err
	}
	defer forward.Close()
	if err := unix.Setns(int(forward.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("enter it: %w", err)
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq("wire")
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return nil, fmt.Errorf("make an interface: %w", err)
	}
	return os.NewFile(uintptr(fd), "wire"), nil
}
