package agent

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/muster/console"
	"muster/cmd/muster/enroll"
	"muster/contrib/testkit/testrace"
	"muster/contrib/testkit/testwait"
)

// The data of every release must open whole. Each archive in testdata/releases holds the directories of a cluster that
// the real release has run, and the answers that it gave. contrib/test/stored/README.md says how they are made.
//
// If one of these tests fails, correct the product. Never record an old release again, and never remove its archive.

// TestDataOfRelease plays a cold upgrade: all agents have stopped, and this program starts on their directories.
func TestDataOfRelease(t *testing.T) {
	forEachStoredCluster(t, func(t *virtualT, c *storedCluster) {
		c.start(slices.Concat(c.servers(), c.clients()))
		for _, name := range c.servers() {
			c.agents[name].awaitLatestLevel()
		}
		c.awaitSyncedClients()

		// A node that cannot join loses its locks and tags only after a timeout. And if a client has had to register
		// a lost row again, its CreateIndex shows that.
		time.Sleep(10 * time.Second)
		c.expectAnswers("after the upgrade", c.HTTP, c.DNS)

		c.restoreSnapshot()
		c.expectAnswers("after a restore", c.HTTP.inSnapshots(), c.DNS)

		if c.Invitation != "" {
			c.enrollNewHost()
		}
		c.expectNoDamagedFile()
	})
}

// A client answers from its saved catalog and keeps its registrations, even if it is upgraded before any server runs.
func TestDataOfReleaseAtLoneClient(t *testing.T) {
	forEachStoredCluster(t, func(_ *virtualT, c *storedCluster) {
		c.start(c.clients())
		c.expectAnswers("without a server", c.HTTP.at(c.clients()).local(), c.DNS.at(c.clients()))
		c.expectNoDamagedFile()
	})
}

func forEachStoredCluster(t *testing.T, test func(*virtualT, *storedCluster)) {
	t.Parallel()

	release := "*"
	if testing.Short() || testrace.Enabled() {
		release = "0.7.0" // the newest one whose level is below catalog.MinLevel
	}

	archives, err := filepath.Glob("testdata/releases/" + release + "-*.tar.bz2")
	if err != nil || len(archives) == 0 {
		t.Fatalf("found no data of releases: %v", err)
	}

	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.bz2")
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *virtualT) { test(t, openStoredCluster(t, archive)) })
		})
	}
}

// awaitSyncedClients waits until each client has sent its registrations, and follows a server.
func (c *storedCluster) awaitSyncedClients() {
	c.t.Helper()
	for _, name := range c.clients() {
		a := c.agents[name]
		testwait.Until(c.t, name+" is in sync", func() bool {
			inSync, _ := a.syncState.Get()
			return inSync && a.node.IsCurrent()
		})
	}
}

// restoreSnapshot restores the file that the release has saved. It deletes the keys first, to see the restore work.
func (c *storedCluster) restoreSnapshot() {
	c.t.Helper()
	snapshot, err := os.ReadFile(filepath.Join(c.dir, "saved.snap"))
	if err != nil {
		c.t.Fatal(err)
	}

	c.mustSend("s1", http.MethodDelete, "/v1/kv/?recurse", "")
	c.mustSend("s1", http.MethodPut, "/v1/snapshot", string(snapshot))
	c.agents["s1"].awaitLatestLevel()
}

// enrollNewHost adds a client with an invitation that the release has made.
func (c *storedCluster) enrollNewHost() {
	c.t.Helper()
	host := storedHost{Name: "newcomer", Address: "10.0.0.99", Datacenter: "dc1"}
	c.addHost(host)

	program := console.Program{Commands: func(con *console.Console) []*cli.Command {
		con.Network = c.machine(host).Start()
		return enroll.Commands(con, c.Time)
	}}
	args := []string{
		"muster", "enroll", "-node", host.Name, "-bind", host.Address,
		"-config-dir", c.configDir(host), "-data-dir", c.dataDir(host),
	}
	noVariables := func(string) string { return "" }
	var out strings.Builder
	if program.Run(c.t.Context(), args, strings.NewReader(c.Invitation), &out, &out, noVariables) != 0 {
		c.t.Fatalf("a new host cannot enroll: %s", &out)
	}

	c.Hosts = append(c.Hosts, host)
	c.start([]string{host.Name})
	for _, a := range c.agents {
		a.resolves("the new host, at "+a.name, "newcomer.node.dc1.consul", host.Address)
	}
}

// expectNoDamagedFile fails if an agent has given up a file. It would run on, so the answers may not show the loss.
func (c *storedCluster) expectNoDamagedFile() {
	c.t.Helper()
	err := filepath.WalkDir(c.dir, func(path string, _ os.DirEntry, _ error) error {
		if strings.HasSuffix(path, ".damaged") {
			return fmt.Errorf("an agent has given up %s", path)
		}
		return nil
	})
	if err != nil {
		c.t.Error(err)
	}
}
