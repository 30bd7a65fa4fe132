package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/agent/internal/datadir"
	"muster/cmd/internal/config"
	"muster/cmd/internal/consuldata"
)

// warnOfConsulData keeps an agent on Consul's volume from starting empty without a word.
func (a *Agent) warnOfConsulData(cfg *config.Config) {
	if dir, remedy := consuldata.Unused(cfg.DataDir); dir != "" {
		a.logs.Warn("found Consul's data, which this agent does not use", "directory", dir, "remedy", remedy)
	}
}

// adoptConsul takes over the registrations and tokens of a stopped Consul agent, once. The ports must be bound already:
// while Consul still has them, its files may change.
func (a *Agent) adoptConsul(cfg *config.Config) error {
	marker := datadir.Path(cfg.DataDir, consuldata.AdoptedFile)
	if _, err := os.Stat(marker); marker != "" && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	old, err := consuldata.ReadAgent(cfg.AdoptConsul)
	if err != nil {
		return err
	}
	log := a.logs.With("component", "local", "directory", cfg.AdoptConsul)
	switch {
	case a.enforcer == nil || len(old.Tokens) == 0:
	case !cfg.ACL.EnableTokenPersistence:
		log.Warn("the saved tokens of Consul's agent are not adopted, because acl.enable_token_persistence is off")
	default:
		if err := a.enforcer.AdoptTokens(old.Tokens); err != nil {
			return err
		}
	}
	leftOut, err := a.store.TakeOver(old.Services, old.Checks)
	if err != nil {
		return err
	}
	for _, reason := range leftOut {
		log.Error("a registration of Consul's agent is not adopted", "error", reason)
	}
	if err := a.resumeHeartbeats(old.Heartbeats); err != nil {
		return err
	}
	if marker != "" {
		if err := atomicfile.Replace(marker, []byte(cfg.AdoptConsul+"\n")); err != nil {
			return err
		}
	}
	a.adopted = true
	log.Info("adopted Consul's agent", "services", len(old.Services), "checks", len(old.Checks), "left_out", len(leftOut))
	return nil
}

// resumeHeartbeats gives TTL checks the status that their programs last sent to Consul, unless it has expired.
func (a *Agent) resumeHeartbeats(heartbeats []consuldata.Heartbeat) error {
	now, defs := time.Now(), a.store.Definitions()
	for _, h := range heartbeats {
		if h.Valid(now) && slices.ContainsFunc(defs, func(d catalog.CheckDefinition) bool { return d.ID == h.CheckID && d.Kind() == catalog.KindTTL }) {
			if err := a.registrar.Report(h.CheckID, health.Result{Status: h.Status, Output: h.Output, Seen: now}); err != nil {
				return fmt.Errorf("check %q: %w", h.CheckID, err)
			}
		}
	}
	return nil
}
