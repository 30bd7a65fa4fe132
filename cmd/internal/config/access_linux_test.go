package config

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestValidateAsRootFindsWhatTheAgentCannotRead(t *testing.T) {
	const agent = 54321
	dataDir := t.TempDir()
	if err := os.Chown(dataDir, agent, agent); err != nil {
		t.Skip("needs root:", err)
	}
	dir := write(t, file{"group.json", `{"data_dir": ` + strconv.Quote(dataDir) + `}`}, file{"root.json", `{}`})
	if _, problems := Validate([]string{dir}); len(problems) > 0 {
		t.Errorf("a draft in a private directory: %v", problems)
	}
	group := filepath.Join(dir, "group.json")
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.Chown(group, 0, agent), os.Chmod(group, 0o640)); err != nil {
		t.Fatal(err)
	}
	if _, problems := Validate([]string{dir}); len(problems) != 1 || !strings.Contains(problems[0].Error(), "root.json: the agent's user 54321 cannot read it") {
		t.Errorf("problems: %v", problems)
	}
	if _, err := os.ReadFile(filepath.Join(dir, "root.json")); err != nil {
		t.Errorf("root is no longer root: %v", err)
	}
}

func TestRunningAgentNamesItsUser(t *testing.T) {
	denied := &Files{list: []configFile{{path: "web.json", err: os.ErrPermission}}}

	got := builderOf(LoadOptions{Running: true}, denied).problems.Join("\n")
	if strings.Contains(got, "sudo") || (os.Geteuid() != 0 && !strings.HasPrefix(got, "web.json: the agent's user ")) {
		t.Errorf("the mistake is %q, want the agent's user and no sudo", got)
	}
}
