package consuldata

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/pkg/decode"
)

// Agent holds what a Consul agent has saved. Services and checks from config files are not part of it.
type Agent struct {
	Services   []catalog.ServiceDefinition // with their tokens, and without checks
	Checks     []catalog.CheckDefinition   // with their tokens; includes maintenance
	Heartbeats map[string]Heartbeat        // by check ID; also of checks from config files
	Tokens     map[string]string           // the agent's own, by kind
}

// Heartbeat is the last update of a TTL check, or its registration if it had no update.
type Heartbeat struct {
	CheckID string
	Status  catalog.Status
	Output  string
	Expires int64 // Unix time
}

// Valid reports whether the heartbeat still holds at now.
func (h *Heartbeat) Valid(now time.Time) bool { return h.Status.Valid() && now.Unix() <= h.Expires }

// ReadAgent reads the data directory of a Consul agent. Any file that cannot be read is an error, because a service
// without its check would look healthy.
func ReadAgent(dir string) (*Agent, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	has := func(names ...string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return slices.Contains(names, e.Name()) })
	}
	if !has("node-id", "serf", "services", "checks") || has("local") { // local is where muster saves registrations
		return nil, fmt.Errorf("%s is not the data directory of a Consul agent", dir)
	}
	a := &Agent{Heartbeats: map[string]Heartbeat{}}
	if has(tokensFile) {
		err = readFile(filepath.Join(dir, tokensFile), func(tokens *map[string]string, _ time.Time) bool { a.Tokens = *tokens; return true })
	}
	err = errors.Join(err,
		readFiles(filepath.Join(dir, "services"), a.addService),
		readFiles(filepath.Join(dir, "checks"), a.addCheck),
		readFiles(filepath.Join(dir, "checks", "state"), a.addHeartbeat),
	)
	if err != nil {
		return nil, err
	}
	return a, nil
}

const tokensFile = "acl-tokens.json"

// readFiles passes each JSON file of a directory to add. The directory may be missing.
func readFiles[T any](dir string, add func(*T, time.Time) bool) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !e.IsDir() && !strings.HasSuffix(e.Name(), ".tmp") { // a write that Consul did not finish
			err = errors.Join(err, readFile(filepath.Join(dir, e.Name()), add))
		}
	}
	return err
}

// readFile passes a JSON file and the time of its writing to add, which returns false if a part is missing.
func readFile[T any](path string, add func(*T, time.Time) bool) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	const remedy = "repair the file, or move it away and register again what it held"
	var content T
	if problems := decode.Decode(path, data, &content, decode.Options{AllowUnknown: true}); len(problems) > 0 {
		return fmt.Errorf("%s; %s", problems[:1].Join(""), remedy)
	}
	if !add(&content, info.ModTime()) {
		return fmt.Errorf("%s: has no ID; %s", path, remedy)
	}
	return nil
}

type serviceFile struct {
	Service Service
	Token   acl.Secret
}

func (a *Agent) addService(f *serviceFile, _ time.Time) bool {
	def := f.Service.Definition()
	def.Token = f.Token
	a.Services = append(a.Services, def)
	return def.ID != ""
}

type checkFile struct {
	Check struct {
		CheckID, Name, Notes, ServiceID string
		Status                          catalog.Status // at the registration
	}
	ChkType struct { // null for maintenance
		catalog.CheckDefinition
		DockerContainerID, H2PING string
	}
	Token acl.Secret
}

func (a *Agent) addCheck(f *checkFile, registered time.Time) bool {
	def := f.ChkType.CheckDefinition
	def.ID, def.Name, def.Notes, def.ServiceID, def.Token = f.Check.CheckID, f.Check.Name, f.Check.Notes, f.Check.ServiceID, f.Token
	def.Status = "" // the status at the registration holds for one TTL, not at every start
	if def.TTL > 0 && f.Check.Status != catalog.Critical {
		a.Heartbeats[def.ID] = Heartbeat{CheckID: def.ID, Status: f.Check.Status, Expires: registered.Add(def.TTL).Unix()}
	}
	def.PreferHTTP()
	switch {
	case f.ChkType.DockerContainerID != "":
		def.Foreign = &catalog.ForeignCheck{Type: "docker", Why: "muster runs no checks in containers"}
	case f.ChkType.H2PING != "":
		def.Foreign = &catalog.ForeignCheck{Type: "h2ping", Why: "muster has no h2ping checks: use http with http2, or grpc"}
	}
	a.Checks = append(a.Checks, def)
	return def.ID != ""
}

// addHeartbeat replaces the status of the check's registration, so checks must be read first.
func (a *Agent) addHeartbeat(h *Heartbeat, _ time.Time) bool {
	a.Heartbeats[h.CheckID] = *h
	return true // without it, the check is critical until its next update
}
