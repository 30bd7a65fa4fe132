// Package adoption takes over the registrations and tokens of a Consul agent, or rehearses that.
package adoption

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"time"

	"muster/catalog"
	"muster/catalog/health"
	"muster/catalog/local"
	"muster/catalog/pkg/atomicfile"
	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/consuldata"
)

// Agent is the agent that adopts.
type Agent struct {
	Store     *local.Store
	Registrar *local.Registrar
	Tokens    TokenStore // used only if ACLs are on
	Logger    *slog.Logger
}

// TokenStore saves the agent's own tokens.
type TokenStore interface {
	// AdoptTokens saves tokens by kind. Those that the agent has saved itself stay.
	AdoptTokens(map[string]string) error
}

// Adopt takes over from the stopped Consul agent that the configuration names, once, and reports whether this call did
// that. The ports must be bound already: while Consul still has them, its files may change.
func (a Agent) Adopt(cfg *config.Config) (bool, error) {
	if cfg.AdoptConsul == "" {
		if dir, remedy := consuldata.Unused(cfg.DataDir); dir != "" { // an agent on Consul's volume would start empty without a word
			a.Logger.Warn("found Consul's data, which this agent does not use", "directory", dir, "remedy", remedy)
		}
		return false, nil
	}
	if done, err := config.HasAdopted(cfg.DataDir); done || err != nil {
		return false, err
	}
	err := a.takeOver(cfg)
	return err == nil, err
}

func (a Agent) takeOver(cfg *config.Config) error {
	old, err := consuldata.ReadAgent(cfg.AdoptConsul)
	if err != nil {
		return err
	}
	log := a.Logger.With("component", "local", "directory", cfg.AdoptConsul)
	if tokens, loss := tokensToAdopt(cfg, old); loss != "" {
		log.Warn(loss)
	} else if len(tokens) > 0 {
		if err := a.Tokens.AdoptTokens(tokens); err != nil {
			return err
		}
	}
	leftOut, err := a.Store.TakeOver(old.Services, old.Checks)
	if err != nil {
		return err
	}
	for _, reason := range leftOut {
		log.Error("a registration of Consul's agent is not adopted", "error", reason)
	}
	if err := a.resumeHeartbeats(old.Heartbeats); err != nil {
		return err
	}
	if cfg.DataDir != "" {
		if err := atomicfile.Replace(filepath.Join(cfg.DataDir, config.AdoptedFile), []byte(cfg.AdoptConsul+"\n")); err != nil {
			return err
		}
	}
	log.Info("adopted Consul's agent", "services", len(old.Services), "checks", len(old.Checks), "left_out", len(leftOut))
	return nil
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
func (a Agent) resumeHeartbeats(heartbeats map[string]consuldata.Heartbeat) error {
	now := time.Now()
	for _, def := range a.Store.Definitions() {
		h, isSaved := heartbeats[def.ID]
		if !isSaved || !h.Valid(now) || def.Kind() != catalog.KindTTL {
			continue
		}

		if err := a.Registrar.Report(def.ID, health.Result{Status: h.Status, Output: h.Output, Seen: now}); err != nil {
			return fmt.Errorf("check %q: %w", def.ID, err)
		}
	}
	return nil
}
