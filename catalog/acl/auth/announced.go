package auth

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"muster/catalog/acl"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
)

// modeFile, in the data directory, stores the ACL mode that the servers announced. After a restart it protects the
// saved copy of the catalog.
const modeFile = "acl-mode"

// modeMark starts the file of a client with ACLs. Such a client trusts no other: an earlier release stopped updating the
// file once the client had ACLs. A client without them writes no mark.
const modeMark = "servers: "

// strictest stands in for the servers' mode while that is unknown.
var strictest = acl.Mode{Enabled: true, DefaultDeny: true}

// Announced applies the servers' ACL mode to the cluster's data on a client. It implements [httpapi.ServerRules].
type Announced struct {
	own         acl.Mode
	file        string // empty: the mode is not saved
	log         *slog.Logger
	allow, deny *callers
	servers     atomic.Pointer[acl.Mode]
	known       chan struct{}
	setKnown    func()

	mu    sync.Mutex // held while the mode changes
	heard string     // the last announcement since the start; empty: none
	saved string     // the content of the file; empty: none
}

// NewAnnounced returns the mode that a client has saved, and makes its enforcer follow that. enforcer is nil if the
// client's own ACLs are off.
func NewAnnounced(cfg Config, enforcer *Enforcer) *Announced {
	x := &Announced{
		own: cfg.ACL.Mode(), file: cfg.path(modeFile), log: cfg.Logger, known: make(chan struct{}),
		allow: &callers{acl.NewResolver(cfg.Datacenter, acl.Write), acl.Mode{Enabled: true}, enforcer},
		deny:  &callers{acl.NewResolver(cfg.Datacenter, acl.Deny), strictest, enforcer},
	}
	if enforcer != nil {
		enforcer.announced = x
	}
	x.setKnown = sync.OnceFunc(func() { close(x.known) })
	servers, known := x.load(cfg.Node.Snapshot().Index > 0)
	x.servers.Store(&servers)
	if known {
		x.setKnown()
	}
	return x
}

// load reads the file. hasCopy says that the client starts with a saved catalog.
func (x *Announced) load(hasCopy bool) (servers acl.Mode, known bool) {
	content, err := os.ReadFile(x.file)
	text, marked := strings.CutPrefix(string(content), modeMark)
	servers = acl.ParseMode(strings.TrimSpace(text))
	if err == nil && text != servers.String()+"\n" {
		err = errors.New("damaged: it holds no ACL mode")
	}
	switch {
	case err == nil && (marked || !x.own.Enabled):
		x.saved = string(content)
		return servers, true
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		atomicfile.GiveUp(x.log, x.file, "the ACL mode of the servers; HTTP withholds the catalog until one answers", err)
	case !hasCopy:
		return x.own, true // a server announces its mode before it sends a row
	case !x.own.Enabled && !x.wasDamaged(): // an earlier release wrote the file only on such a client, once the servers had ACLs
		return x.own, true
	}
	return strictest, x.own == strictest
}

func (x *Announced) wasDamaged() bool {
	_, err := os.Lstat(x.file + atomicfile.DamagedSuffix)
	return err == nil
}

// Mode returns the mode in effect.
func (x *Announced) Mode() acl.Mode { return x.own.Under(*x.servers.Load()) }

// SameAsServers reports whether the client allows all that its servers allow.
func (x *Announced) SameAsServers() bool {
	servers := *x.servers.Load()
	return x.own.Under(servers) == servers
}

// Known implements [httpapi.ServerRules].
func (x *Announced) Known() <-chan struct{} { return x.known }

// Set applies and saves the mode that a server announces.
func (x *Announced) Set(servers acl.Mode) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.servers.Store(&servers)
	x.setKnown()
	text := servers.String()
	switch {
	case text == x.heard:
	case x.Mode() != x.own:
		x.log.Warn("the servers have stricter ACLs than this agent; it applies their mode to the cluster's data. Give it their acl block",
			"mode", text, "own", x.own.String())
	case x.heard != "":
		x.log.Info("the ACL mode of the servers has changed", "mode", text)
	}
	x.heard = text
	content := text + "\n"
	if x.own.Enabled {
		content = modeMark + content
	}
	if x.file == "" || x.saved == content {
		return
	}
	if err := atomicfile.Replace(x.file, []byte(content)); err != nil {
		x.log.Error("cannot save the ACL mode of the servers", "file", x.file, "error", err)
		return
	}
	x.saved = content
}

// Resolver implements [httpapi.ServerRules].
func (x *Announced) Resolver(mode acl.Mode) acl.Callers { return x.resolver(mode) }

func (x *Announced) resolver(mode acl.Mode) *callers {
	if mode.DefaultDeny {
		return x.deny
	}
	return x.allow
}

// enforcing returns the resolver of the mode in effect, or nil if that refuses nothing.
func (x *Announced) enforcing() *acl.Resolver {
	mode := x.Mode()
	if !mode.Enabled || mode.ReportOnly {
		return nil
	}
	return x.resolver(mode).Resolver
}

// Visible returns the catalog as the anonymous token may read it. An agent without ACLs has no tokens of its own.
func (x *Announced) Visible(snap *state.Snapshot) *state.Snapshot {
	return visible(snap, x.enforcing(), "")
}
