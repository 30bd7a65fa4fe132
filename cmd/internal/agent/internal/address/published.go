package address

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"sync"

	"muster/catalog/state"
	"muster/catalog/view"
	"muster/cmd/internal/config"
	"muster/consensus"
	"muster/consensus/enroll"
	"muster/consensus/logstore"
)

// Published finds the address at which an agent ran with a release that saved no record of it. It reads the data
// directory only once.
type Published struct {
	// ReadOnly leaves out a server's raft log, which only the agent itself may open.
	ReadOnly bool
	Logger   *slog.Logger

	once sync.Once
	addr netip.Addr
}

// Addr implements [config.LoadOptions.Published].
func (p *Published) Addr(cfg *config.Config) netip.Addr {
	p.once.Do(func() { p.addr = p.find(cfg) })
	return p.addr
}

func (p *Published) find(cfg *config.Config) netip.Addr {
	file, _ := os.ReadFile(filepath.Join(cfg.DataDir, enroll.MachineFile)) // only enrolled hosts have it
	if addr := enroll.ParseMachine(file).Address; addr.IsValid() {
		return addr
	}

	saved, err := p.savedCatalog(cfg)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		p.Logger.Warn("cannot read the agent's last address from its saved catalog, so it is chosen anew", "error", err)
	}
	if err != nil || saved.Node(cfg.NodeName) == nil {
		return netip.Addr{}
	}

	addr, _ := netip.ParseAddr(saved.Node(cfg.NodeName).Address) // a program may have registered a host name
	return addr
}

// savedCatalog returns fs.ErrNotExist if there is none that it may read.
func (p *Published) savedCatalog(cfg *config.Config) (*state.Snapshot, error) {
	if !cfg.Server {
		return view.SavedState(filepath.Join(cfg.DataDir, "view", cfg.Datacenter), cfg.Datacenter)
	}

	dir := filepath.Join(cfg.DataDir, "raft")
	owner, err := logstore.Owner(dir)
	if err != nil {
		return nil, err
	}
	if owner == "" || p.ReadOnly {
		return nil, fs.ErrNotExist
	}
	return consensus.SavedState(dir, owner, p.Logger)
}
