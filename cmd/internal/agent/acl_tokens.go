package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"sync"
	"sync/atomic"

	"muster/catalog/acl"
	"muster/catalog/pkg/atomicfile"
)

// tokensFile, in the data directory, stores the tokens that were set over HTTP. Its name and format are Consul's.
const tokensFile = "acl-tokens.json"

// tokenStore holds the agent's own tokens. Tokens set over HTTP override those of the configuration.
type ownTokens struct {
	file string // empty: tokens set over HTTP last until the next reload
	log  *slog.Logger
	now  atomic.Pointer[acl.AgentTokens]

	mu     sync.Mutex
	stated acl.AgentTokens
	set    map[string]string // by name
}

func newOwnTokens(stated acl.AgentTokens, file string, log *slog.Logger) *ownTokens {
	t := &ownTokens{file: file, log: log, set: map[string]string{}}
	if file != "" {
		data, err := os.ReadFile(file)
		if err == nil {
			if err = json.Unmarshal(data, &t.set); err != nil {
				err = fmt.Errorf("damaged: %w", err)
			}
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.set = map[string]string{}
			atomicfile.GiveUp(log, file, "the tokens that were set with muster acl set-agent-token; set them again", err)
		}
	}
	t.configure(stated)
	return t
}

func (t *ownTokens) current() *acl.AgentTokens { return t.now.Load() }

// configure applies the tokens of a configuration. Tokens saved in the file still override them.
func (t *ownTokens) configure(stated acl.AgentTokens) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stated = stated
	if t.file == "" {
		clear(t.set)
	}
	next := stated
	for name, secret := range t.set {
		if _, err := next.Set(name, secret); err != nil {
			t.log.Warn("a saved token is not used", "file", t.file, "kind", name, "error", err)
		}
	}
	t.now.Store(&next)
}

// replace sets the token of one kind; see [acl.AgentTokens.Set]. After an empty secret, the next restart uses the
// configured token again.
func (t *ownTokens) replace(kind, secret string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := *t.current()
	name, err := next.Set(kind, secret)
	if err != nil {
		return err
	}
	set := maps.Clone(t.set)
	if set[name] = secret; secret == "" {
		delete(set, name)
	}
	if t.file != "" {
		data, err := json.Marshal(set)
		if err == nil {
			err = atomicfile.Replace(t.file, data)
		}
		if err != nil {
			return fmt.Errorf("keep the token: %w", err)
		}
	}
	t.set = set
	t.now.Store(&next)
	return nil
}
