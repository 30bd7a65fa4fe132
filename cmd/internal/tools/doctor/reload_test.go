package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/catalog/client"
	"muster/contrib/testkit/testhost"
)

func TestEvaluateReload(t *testing.T) {
	type stats = map[string]string
	for _, c := range []struct {
		stats stats
		level Level
		text  string
	}{
		{nil, Skip, "does not tell"},
		{stats{"mistakes": "0"}, OK, "present config files"},
		{stats{"mistakes": "0", "changed_files": "a.json"}, Warn, "changed since the last reload: a.json"},
		{stats{"mistakes": "0", "changed_files": "a.json", "next_mistake": "a.json:1:2"}, Fail, "a.json:1:2"},
		{stats{"mistakes": "2", "first_mistake": "a.json:1:2"}, Fail, "2 mistakes: a.json:1:2"},
	} {
		if got := evaluateReload(map[string]stats{"config": c.stats}); len(got) != 1 || got[0].Level != c.level || !strings.Contains(got[0].Text, c.text) {
			t.Errorf("%v: %v, want %s %s", c.stats, got, c.level, c.text)
		}
	}
}

func TestDefaultDirIsCheckedWhenNoAgentAnswers(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "a.json"), []byte(`{"prots": 1}`), 0o600); err != nil {
		t.Fatal(err)
	}
	agent, err := client.New(client.Config{Addr: "unix://" + filepath.Join(testhost.SocketDir(t), "none")})
	if err != nil {
		t.Fatal(err)
	}
	c := collectInfo(t.Context(), Target{Agent: agent, DefaultDir: dir, Timeout: time.Minute})
	if got := checkConfig(t.Context(), &c); got[0].Level != Fail || !strings.Contains(got[0].Text, "a.json:1:2: prots") {
		t.Errorf("findings: %v", got)
	}
}
