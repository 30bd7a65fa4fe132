package doctor

import (
	"net/http"
	"testing"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/decode"
	"muster/cmd/internal/config"
)

func TestMayBePackaged(t *testing.T) {
	running := new(api.AgentSelf)
	packaged := settings{DataDir: config.PackageDataDir}

	for _, c := range []struct {
		name  string
		agent agentInfo
		want  bool
	}{
		{"no agent answers", agentInfo{local: true}, true},
		{"the package's agent", agentInfo{self: running, local: true, settings: packaged}, true},
		{"an agent with -dev", agentInfo{self: running, local: true}, false},
		{"another host's agent", agentInfo{self: running, settings: packaged}, false},
	} {
		if got := c.agent.mayBePackaged(); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

func TestDefaultFilesRaiseNoFalseAlarm(t *testing.T) {
	valid := configFiles{cfg: new(config.Config)}
	typo := configFiles{problems: decode.Problems{{File: "a.json", Message: "unknown key"}}}
	closed := configFiles{problems: decode.Problems{{File: "a.json", Message: "permission denied"}}}

	running := agentInfo{self: new(api.AgentSelf)}
	refusing := agentInfo{agentErr: &client.Error{Status: http.StatusForbidden}}
	down := agentInfo{agentErr: new(client.UnreachableError)}

	const root, user = true, false
	for _, c := range []struct {
		name         string
		agent        agentInfo
		isRoot       bool
		files        configFiles
		want         Level
		usesSettings bool
	}{
		{"root checks valid files", running, root, valid, OK, true},
		{"root finds a typo", running, root, typo, Fail, false},
		{"a user finds a typo", running, user, typo, Fail, false},
		{"a user may not read them", running, user, closed, Skip, false},
		{"a user may not read them, and the agent is down", down, user, closed, Skip, false},
		{"a user does not check the certificates that they name", running, user, valid, OK, false},
		{"they do not describe an agent that refuses the token", refusing, root, valid, OK, false},
		{"they describe an agent that is down", down, user, valid, OK, true},
	} {
		c.agent.useDefaultFiles([]string{t.TempDir()}, c.files, c.isRoot)

		got := check{needs: []precondition{needsConfigFiles}, diagnose: checkConfig}.run(t.Context(), &c.agent)
		if len(got) != 1 || got[0].Level != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
		if uses := c.agent.cfg != nil; uses != c.usesSettings {
			t.Errorf("%s: other checks use the files: %v, want %v", c.name, uses, c.usesSettings)
		}
	}
}
