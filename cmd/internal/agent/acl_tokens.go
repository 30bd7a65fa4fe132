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

// tokensFile keeps tokens that were set over HTTP, in the data directory. It is Consul's, in name and form.
const tokensFile = "acl-tokens.json"

// ownTokens are the tokens that an agent itself uses: those of its configuration, below those that were set over HTTP.
type ownTokens struct {
	file string // empty: what is set over HTTP lasts until the next reload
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

// current returns the tokens in use.
func (t *ownTokens) current() *acl.AgentTokens { return t.now.Load() }

// configure takes the tokens of a configuration. Those that are kept in the file go on to override them.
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

// replace sets the token of one kind; see [acl.AgentTokens.Set]. An empty one brings back that of the configuration after a restart.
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
