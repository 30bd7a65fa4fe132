package agent

import (
	"archive/tar"
	"bytes"
	"compress/bzip2"
	"encoding/json"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"muster/cmd/internal/config"
	"muster/cmd/internal/hostaddr/hosttest"
)

// storedCluster is a cluster that a release has run. Its exported fields are those of cluster.json in the archive.
type storedCluster struct {
	Time            time.Time // just before the agents stopped
	Root            string    // the directory that held the hosts' files
	ManagementToken string    // empty without ACLs
	Invitation      string    // for a client; empty in a cluster without enrolment
	Hosts           []storedHost
	HTTP            httpAnswers
	DNS             dnsAnswers

	t      *virtualT
	dir    string // takes the place of Root
	agents map[string]*testAgent
}

type storedHost struct {
	Name, Address, Datacenter string
	Server                    bool
}

// openStoredCluster unpacks an archive, and puts its hosts on the network. It starts no agent.
func openStoredCluster(t *virtualT, archive string) *storedCluster {
	t.Helper()
	c := &storedCluster{t: t, dir: t.TempDir(), agents: map[string]*testAgent{}}
	if err := unpack(archive, c.dir); err != nil {
		t.Fatal(err)
	}

	description, err := os.ReadFile(filepath.Join(c.dir, "cluster.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(description, c); err != nil {
		t.Fatal(err)
	}

	// Certificates, tokens and holds expire, so the agents start a minute after they stopped, whatever today's date is.
	time.Sleep(time.Until(c.Time.Add(time.Minute)))

	for _, host := range c.Hosts {
		c.addHost(host)
		if err := c.movePaths(host); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func (c *storedCluster) dataDir(host storedHost) string { return filepath.Join(c.dir, host.Name) }
func (c *storedCluster) configDir(host storedHost) string {
	return filepath.Join(c.dir, host.Name+".d")
}

// addHost gives a host its recorded address, which raft, gossip and the certificates know.
func (c *storedCluster) addHost(host storedHost) {
	addr := netip.MustParseAddr(host.Address)
	name := hostName(host.Name, host.Datacenter)
	c.t.hosts[name] = &virtualHost{Host: c.t.net.AddHost(addr), addr: addr}
	c.t.names[addr] = name
}

func (c *storedCluster) machine(host storedHost) *virtualHost {
	return c.t.host(hostName(host.Name, host.Datacenter))
}

// movePaths corrects the paths in a host's config files. Its data directory stays as the release has left it.
func (c *storedCluster) movePaths(host storedHost) error {
	quoted, err := json.Marshal(c.dir)
	if err != nil {
		return err
	}
	newRoot := bytes.Trim(quoted, `"`)

	entries, err := os.ReadDir(c.configDir(host))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if entry.IsDir() {
			continue
		}

		file := filepath.Join(c.configDir(host), entry.Name())
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, bytes.ReplaceAll(text, []byte(c.Root), newRoot), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func (c *storedCluster) servers() []string { return c.names(true) }
func (c *storedCluster) clients() []string { return c.names(false) }

func (c *storedCluster) names(servers bool) []string {
	var names []string
	for _, host := range c.Hosts {
		if host.Server == servers {
			names = append(names, host.Name)
		}
	}
	return names
}

// start starts the agents of some hosts. They start together, because each may wait for the others after a boot.
func (c *storedCluster) start(names []string) {
	c.t.Helper()
	for _, host := range c.Hosts {
		if slices.Contains(names, host.Name) {
			c.agents[host.Name] = c.newAgent(host)
		}
	}

	var starting sync.WaitGroup
	failures := make([]error, len(names))
	for i, name := range names {
		starting.Go(func() { failures[i] = c.agents[name].Start() })
	}
	starting.Wait()

	if err := errors.Join(failures...); err != nil {
		c.t.Fatal(err)
	}
}

// newAgent takes all settings from the host's own files, while [setup.make] would choose the ports and the role.
func (c *storedCluster) newAgent(host storedHost) *testAgent {
	t := c.t
	t.Helper()
	a := &testAgent{t: t, setup: setup{name: host.Name, dc: host.Datacenter}, dir: c.configDir(host), log: &logBuffer{}}
	_, network := a.placeOnHost(host.Name)

	from := config.LoadOptions{Paths: []string{a.dir}, Host: hosttest.Parse("eth0=" + host.Address + "/24")}
	cfg, err := config.Start(from.Load, config.ReadFiles(from.Paths))
	if err != nil {
		t.Fatalf("the configuration of %s: %v", host.Name, err)
	}

	a.Agent, err = New(cfg, Options{
		Version: "0.0.0-test", LogOutput: a.log, LoadConfig: from.Load, Network: network, Resolve: t.resolve,
		FallbackEpoch: "test",
	})
	if err != nil {
		t.Fatalf("%s: %v", host.Name, err)
	}
	t.Cleanup(func() {
		a.http.CloseIdleConnections()
		if err := a.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("log of %s:\n%s", host.Name, a.log)
		}
	})
	return a
}

// unpack extracts the files of an archive into a directory, with their times.
func unpack(archive, dir string) error {
	file, err := os.Open(archive)
	if err != nil {
		return err
	}
	defer file.Close()

	files := tar.NewReader(bzip2.NewReader(file))
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		path := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = writeSparse(path, header, files)
		}
		if err != nil {
			return err
		}
	}
}

// writeSparse writes a file without its blocks of zeros. Raft's log has megabytes of them.
func writeSparse(path string, header *tar.Header, content io.Reader) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()

	const blockSize = 16 << 10
	buffer := make([]byte, blockSize)
	zeros := make([]byte, blockSize)
	for offset := int64(0); offset < header.Size; offset += blockSize {
		block := buffer[:min(blockSize, header.Size-offset)]
		if _, err := io.ReadFull(content, block); err != nil {
			return err
		}
		if bytes.Equal(block, zeros) {
			continue
		}
		if _, err := file.WriteAt(block, offset); err != nil {
			return err
		}
	}

	if err := file.Truncate(header.Size); err != nil {
		return err
	}
	return os.Chtimes(path, header.ModTime, header.ModTime)
}
