package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBootstrapInSecondaryDatacenter(t *testing.T) {
	files := aclFile(`, "default_policy": "deny"`)
	files["primary.json"] = `{"primary_datacenter": "dc9"}`
	a := startAgent(t, t.TempDir(), files)
	a.awaitLatestLevel()
	if code, text := a.call("PUT", "/v1/acl/bootstrap", ""); code != 403 || !strings.Contains(text, "acl-bootstrap-reset") {
		t.Errorf("without the file: %d %s", code, text)
	}
	if err := os.WriteFile(filepath.Join(a.dataDir, "acl-bootstrap-reset"), []byte("0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.mustPut("/v1/acl/bootstrap", "")
	if code, text := a.call("PUT", "/v1/acl/bootstrap", ""); code != 403 || !strings.Contains(text, "no longer allowed") {
		t.Errorf("twice: %d %s", code, text)
	}
	if !strings.Contains(a.log.String(), "not replicated") {
		t.Errorf("no warning in the log:\n%s", a.log)
	}
}
