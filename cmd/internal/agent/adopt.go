package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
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
	if done, err := hasAdopted(cfg); done || err != nil {
		return err
	}
	old, err := consuldata.ReadAgent(cfg.AdoptConsul)
	if err != nil {
		return err
	}
	log := a.logs.With("component", "local", "directory", cfg.AdoptConsul)
	if tokens, loss := tokensToAdopt(cfg, old); loss != "" {
		log.Warn(loss)
	} else if len(tokens) > 0 {
		if err := a.enforcer.AdoptTokens(tokens); err != nil {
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
	if marker := datadir.Path(cfg.DataDir, config.AdoptedFile); marker != "" {
		if err := atomicfile.Replace(marker, []byte(cfg.AdoptConsul+"\n")); err != nil {
			return err
		}
	}
	a.adopted = true
	log.Info("adopted Consul's agent", "services", len(old.Services), "checks", len(old.Checks), "left_out", len(leftOut))
	return nil
}

func hasAdopted(cfg *config.Config) (bool, error) {
	_, err := os.Stat(datadir.Path(cfg.DataDir, config.AdoptedFile)) // an agent in memory has no path
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// tokensToAdopt returns the saved tokens of Consul's agent that this one takes, or says why they are lost. An enrolled
// host keeps its own token, so that its invitation limits it, and revoking the host ends it.
func tokensToAdopt(cfg *config.Config, old *consuldata.Agent) (tokens map[string]string, loss string) {
	tokens = maps.Clone(old.Tokens)
	maps.DeleteFunc(tokens, func(kind, secret string) bool {
		return secret == "" || !cfg.ACL.Enabled || cfg.Enrolment.Renew && (kind == "agent" || kind == "config_file_service_registration")
	})
	if len(tokens) > 0 && !cfg.ACL.EnableTokenPersistence {
		return nil, "the saved tokens of Consul's agent are not adopted, because acl.enable_token_persistence is off"
	}
	return tokens, ""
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
