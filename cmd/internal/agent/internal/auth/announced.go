package auth

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/acl"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/state"
	"muster/cmd/internal/agent/internal/datadir"
)

// modeFile, in the data directory, stores the ACL mode that the servers announced. After a restart it protects the
// saved copy of the catalog.
const modeFile = "acl-mode"

// Announced applies the servers' ACL mode to the catalog data of a client whose own ACLs are off.
type Announced struct {
	file    string // empty: the mode is not saved
	log     *slog.Logger
	allow   *acl.Resolver
	deny    *acl.Resolver
	current atomic.Pointer[acl.Mode]

	mu    sync.Mutex // held while the mode changes
	saved acl.Mode   // the content of the file
}

// NewAnnounced returns the mode saved in dataDir. If that is unreadable, it denies access until a server answers.
func NewAnnounced(datacenter, dataDir string, log *slog.Logger) *Announced {
	file := datadir.Path(dataDir, modeFile)
	x := &Announced{file: file, log: log, allow: acl.NewResolver(datacenter, acl.Write), deny: acl.NewResolver(datacenter, acl.Deny)}
	if file != "" {
		switch text, err := os.ReadFile(file); {
		case err == nil:
			x.saved = acl.ParseMode(strings.TrimSpace(string(text)))
		case !errors.Is(err, fs.ErrNotExist):
			x.saved = acl.Mode{Enabled: true, DefaultDeny: true}
			log.Error("cannot read the ACL mode of the servers; catalog data needs a token until a server answers", "file", file, "error", err)
		}
	}
	mode := x.saved
	x.current.Store(&mode)
	return x
}

// Mode returns the mode in effect.
func (x *Announced) Mode() acl.Mode { return *x.current.Load() }

// Set applies and saves the mode that a server announces.
func (x *Announced) Set(mode acl.Mode) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if before := x.current.Swap(&mode); *before != mode && mode.Enabled {
		x.log.Warn("the servers have ACLs and this agent does not; it applies their mode to catalog data. Add the acl block to its configuration", "mode", mode.String())
	} else if *before != mode {
		x.log.Info("the servers no longer have ACLs")
	}
	if x.file == "" || x.saved == mode {
		return
	}
	if err := atomicfile.Replace(x.file, []byte(mode.String()+"\n")); err != nil {
		x.log.Error("cannot save the ACL mode of the servers", "file", x.file, "error", err)
		return
	}
	x.saved = mode
}

func (x *Announced) resolver() *acl.Resolver {
	if x.Mode().DefaultDeny {
		return x.deny
	}
	return x.allow
}

// Resolve implements httpapi.Resolver.
func (x *Announced) Resolve(t acl.Tables, secret string, now time.Time) (acl.Caller, error) {
	return x.resolver().Resolve(t, secret, now)
}

// ResolveHash implements httpapi.Resolver.
func (x *Announced) ResolveHash(t acl.Tables, hash acl.SecretHash, now time.Time) (acl.Caller, error) {
	return x.resolver().ResolveHash(t, hash, now)
}

// Visible returns the catalog as the anonymous token may read it. An agent without ACLs has no tokens of its own.
func (x *Announced) Visible(snap *state.Snapshot) *state.Snapshot {
	if mode := x.Mode(); !mode.Enabled || mode.ReportOnly {
		return snap
	}
	return visible(snap, x.resolver(), "")
}
