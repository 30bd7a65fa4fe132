//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"text/tabwriter"
	"time"

	"muster/catalog"
	"muster/catalog/archive"
	"muster/catalog/command"
	"muster/catalog/pkg/wait"
	"muster/catalog/state"
	"muster/contrib/bench/names"
	"muster/contrib/cluster/fleet"
)

// answerTime bounds how long an agent may take until its first answer.
const answerTime = 2 * time.Minute

// measureLargeCatalog measures the start with a large catalog on disk, and saving and restoring its snapshot. The
// binaries run one after the other, so that each has the whole machine.
func measureLargeCatalog(ctx context.Context, o options, all []*subject, out io.Writer) error {
	set := names.Set{Services: max(1, o.instances/10), Each: 10, Nodes: max(1, o.instances/30)}
	file := filepath.Join(o.dir, "catalog.snap")
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) { // otherwise reuse the file of an earlier run
		if err := writeCatalog(file, set); err != nil {
			return fmt.Errorf("make a snapshot: %w", err)
		}
	}
	t := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintf(t, "%d instances\ttime\tCPU time\tRssAnon before\tpeak\n", set.Len())
	for i, s := range all {
		s.cluster = fleet.New(fleet.Options{Muster: s.program, Dir: filepath.Join(o.dir, fmt.Sprint(i)), Net: fmt.Sprintf("%s.%d", o.net, i+1), Servers: 1, Clients: 1})
		if err := s.measureLarge(ctx, t, file, set); err != nil {
			return fmt.Errorf("%s: %w", s.label, err)
		}
		if err := s.cluster.KillAll(); err != nil {
			return err
		}
	}
	return t.Flush()
}

// measureLarge runs these measurements for one binary.
func (s *subject) measureLarge(ctx context.Context, out io.Writer, file string, set names.Set) error {
	server, client := s.cluster.Servers()[0], s.cluster.Clients()[0]
	if err := s.cluster.Start(ctx); err != nil {
		return err
	}
	measureStep := func(what string, f func() error) error {
		before, err := readUsage(server.PID())
		if err == nil {
			err = forgetPeak(server.PID())
		}
		if err != nil {
			return err
		}
		began := time.Now()
		if err := f(); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		took := time.Since(began)
		if err := wait.Sleep(ctx, aftermath); err != nil {
			return err
		}
		after, err := readUsage(server.PID())
		fmt.Fprintf(out, "%s: %s\t%.2f s\t%.2f s\t%d MiB\t%d MiB\n", s.label, what, took.Seconds(), (after.cpu - before.cpu).Seconds(), before.anon>>10, after.peak>>10)
		return err
	}
	snapshot := func(command, file string) func() error {
		return func() error {
			text, err := exec.CommandContext(ctx, s.program, "snapshot", command, "-http-addr", server.HTTP(), file).CombinedOutput()
			if err != nil {
				err = fmt.Errorf("%w: %s", err, text)
			}
			return err
		}
	}
	answers := func(a *fleet.Agent) error { return firstAnswer(ctx, a.DNS(), set.QName(set.Services-1)) }
	if err := measureStep("restore a snapshot into an empty server", snapshot("restore", file)); err != nil {
		return err
	}
	if err := answers(client); err != nil {
		return err
	}
	for _, a := range []*fleet.Agent{client, server} { // a client saves its copy when it stops
		if err := a.Stop(syscall.SIGTERM); err != nil {
			return err
		}
	}
	start := func(a *fleet.Agent, what string) error {
		began := time.Now()
		if err := a.Start(); err != nil {
			return err
		}
		if err := answers(a); err != nil {
			return err
		}
		took := time.Since(began)
		u, err := readUsage(a.PID())
		fmt.Fprintf(out, "%s: %s\t%.2f s\t%.2f s\t\t%d MiB\n", s.label, what, took.Seconds(), u.cpu.Seconds(), u.peak>>10)
		return err
	}
	if err := start(client, "start a client, without a server"); err != nil {
		return err
	}
	if err := start(server, "start a server"); err != nil {
		return err
	}
	if err := client.Stop(syscall.SIGTERM); err != nil {
		return err
	}
	if err := start(client, "start a client"); err != nil {
		return err
	}
	if err := wait.Sleep(ctx, settleTime); err != nil {
		return err
	}
	if err := measureStep("save a snapshot", snapshot("save", file+".saved")); err != nil {
		return err
	}
	return measureStep("restore a snapshot", snapshot("restore", file))
}

// aftermath is how long CPU time and memory still count for a step. After a restore returns, the server writes its
// history and sends the catalog to its clients.
const aftermath = 15 * time.Second

// settleTime is the idle time before a measurement that depends on the server's memory.
const settleTime = 5 * time.Second

// firstAnswer polls until the name has records. Queries are lost until the agent has opened its ports.
func firstAnswer(ctx context.Context, addr, name string) error {
	for end := time.Now().Add(answerTime); ; {
		got, err := fleet.Query(addr, name, 50*time.Millisecond)
		switch {
		case err == nil && got == fleet.Found:
			return nil
		case time.Now().After(end):
			return fmt.Errorf("%s answers %s after %v: %v", addr, got, answerTime, err)
		}
		if err := wait.Sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}

// writeCatalog writes a snapshot of a catalog with all instances of a set.
func writeCatalog(path string, set names.Set) (err error) {
	state := state.New()
	for n := range set.Len() {
		i := set.Instance(n)
		_, err := state.Apply(uint64(n+1), &command.Register{
			Node:     catalog.Node{Name: i.Node, Address: i.NodeAddress.String()},
			Instance: &catalog.Instance{ID: i.ID, Name: i.Service, Address: i.Address.String(), Port: names.Port, Tags: []string{"v1"}, Weights: catalog.DefaultWeights},
			Checks: []*catalog.Check{{
				ID: "service:" + i.ID, Name: "Service '" + i.Service + "' check", Status: catalog.Passing, ServiceID: i.ID,
				Output: fmt.Sprintf("HTTP GET http://%s:%d/health: 200 OK", i.Address, names.Port), Type: "http", Interval: "10s", Timeout: "5s",
			}},
		})
		if err != nil {
			return err
		}
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	w := bufio.NewWriter(f)
	if _, err := archive.Write(w, state.Snapshot(), archive.About{Created: time.Now(), Datacenter: "dc1", Node: "bench"}); err != nil {
		return err
	}
	return w.Flush()
}
