package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"

	"muster/cmd/internal/config"
	"muster/cmd/internal/image"
)

// The package's directories.
const (
	ConfigDir = config.PackageConfigDir
	DataDir   = config.PackageDataDir
)

// Files in a config directory that `muster init` and `muster enroll` write.
const (
	SettingsFile        = config.EnrolmentFile
	ManagementTokenFile = "tokens/management.token" // on the first server
	HostTokenFile       = "tokens/host.token"
)

// HostConfigDir returns the directory with this host's enrolment and tokens. That is the package's config directory,
// except in an enrolled container.
func (con *Console) HostConfigDir() string {
	if dir := con.ImageEnrolmentDir(); dir != "" {
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return filepath.Join(con.HostRoot, ConfigDir)
}

// OwnTokenFile returns the path of the strongest token in a config directory that the user can reach, or "".
func OwnTokenFile(configDir string) string {
	for _, name := range []string{ManagementTokenFile, HostTokenFile} {
		path := filepath.Join(configDir, name)
		if f, err := os.Open(path); err == nil {
			_ = f.Close() // read-only
			return path
		}
	}
	return ""
}

// ownToken gives this host's token to this host's agent, when the user has named no token. Every user can listen on the
// agent's port while the agent is down, so each connection is checked.
type ownToken struct {
	configDir    string
	addressNamed bool
	advice       atomic.Value // a string about the last connection
	sentFile     atomic.Value // the path of the token that was sent, as a string
}

// tokenFor implements [client.Config.TokenFor]. An address that the user has named may be that of any agent, so it is
// used without a token. At the default address the user expects this host's agent, so no other listener gets a request.
func (o *ownToken) tokenFor(ctx context.Context, conn net.Conn) (string, error) {
	file := OwnTokenFile(o.configDir)
	if file == "" {
		if !o.addressNamed {
			o.advice.Store(adviceWithoutToken())
		}
		return "", nil
	}
	switch err := checkListener(ctx, conn, o.agentsDir()); {
	case err != nil && o.addressNamed:
		o.advice.Store(fmt.Sprintf("\nNo token was sent, because %v. Name one with -token-file.", err))
		return "", nil
	case err != nil:
		return "", fmt.Errorf("nothing was sent, because %w. Check that the agent runs, and who holds its port. If you trust that listener, add -token-file %s", err, file)
	case file == filepath.Join(o.configDir, HostTokenFile):
		o.advice.Store(adviceToManage)
	default:
		o.advice.Store("")
	}

	o.sentFile.Store(file)
	return readToken(file, "the token of this host")
}

// onlyToAgent returns a [client.Config.TokenFor] that guards another token like the host's own.
func (o *ownToken) onlyToAgent(token string) func(context.Context, net.Conn) (string, error) {
	return func(ctx context.Context, conn net.Conn) (string, error) {
		if err := checkListener(ctx, conn, o.agentsDir()); err != nil {
			return "", fmt.Errorf("nothing was sent, because %w", err)
		}
		return token, nil
	}
}

// agentsDir returns a directory with the agent's secrets, whose owner is therefore the agent's user. Kubernetes leaves a
// volume to root, and opens it to the pod through a group. So in the image, it is the directory with the host's key.
func (o *ownToken) agentsDir() string {
	keys := filepath.Join(o.dataDir(), "tls")
	if _, err := os.Stat(keys); err == nil && image.Runs(os.Getenv) {
		return keys
	}
	return o.dataDir()
}

func adviceWithoutToken() string {
	if image.Runs(os.Getenv) {
		return adviceInImage
	}
	return adviceToUseSudo
}

// dataDir returns the data directory of this host's agent.
func (o *ownToken) dataDir() string {
	var settings struct {
		DataDir string `json:"data_dir"`
	}
	if text, err := os.ReadFile(filepath.Join(o.configDir, SettingsFile)); err == nil {
		_ = json.Unmarshal(text, &settings) // an operator may have rewritten it with comments; a refusal names the directory
	}
	return cmp.Or(settings.DataDir, DataDir)
}

// Advice for a refused request, by the token that was sent.
const (
	adviceToUseSudo = "\nNo token was sent. On an enrolled host, run the command with sudo."
	adviceInImage   = "\nNo token was sent. In an enrolled container, run the command as the agent's user. Otherwise name a token with -token-file."
	adviceToManage  = "\nThe token of this host was sent. The management token is on the first server: run the command there, or pass a copy with -token-file."
	tokenForKeys    = "Create a token with the permission, and pass it with -token-file or MUSTER_HTTP_TOKEN_FILE. " +
		`See "Get a token for keys" in use/keys-and-locks.md.`
)

// aboutKeys matches a refusal or a missing rule that concerns keys, sessions or events.
var aboutKeys = regexp.MustCompile(`(lacks permission '|these rules: )(key|session|event)`)

// hint returns advice for a request that the agent has refused with the given text, which may be empty. o may be nil.
func (o *ownToken) hint(refusal string) string {
	if o == nil {
		return ""
	}
	text, _ := o.advice.Load().(string) // empty before the first connection

	// sudo does not help with keys, and the management token is far more than they need.
	if aboutKeys.MatchString(refusal) {
		switch text {
		case adviceToUseSudo, adviceInImage:
			return "\nNo token was sent. " + tokenForKeys
		case adviceToManage:
			return "\nThe token of this host was sent, which is not meant for keys, locks or events. " + tokenForKeys
		}
	}
	return text
}
