package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestACL(t *testing.T) {
	for _, c := range []struct {
		text    string
		on      bool
		policy  string
		problem string
	}{
		{text: `{}`, policy: "allow"},
		{text: `{"acl": {"enabled": true, "default_policy": "deny"}}`, on: true, policy: "deny"},
		{text: `{"acl_datacenter": "dc1", "acl_default_policy": "deny"}`, on: true, policy: "deny"},
		{text: `{"acl_datacenter": "dc1", "acl": {"enabled": false}}`, policy: "allow"},
		{text: `{"acl_datacenter": ""}`, policy: "allow"},
		{text: `{"acl_default_policy": "deny"}`, policy: "deny", problem: "has no effect while ACLs are off"},
		{text: `{"acl": {"enabled": false, "default_policy": "deny"}}`, policy: "deny"},
		{text: `{"acl": {"enabled": true, "default_policy": "denied"}}`, on: true, policy: "denied", problem: "acl.default_policy: is \"denied\""},
		{text: `{"acl": {"enabled": true, "tokens": {"agent": "s3cret and more"}}}`, on: true, policy: "allow", problem: "acl.tokens.agent: has a blank"},
	} {
		cfg, problems := built([]byte(c.text))
		text := ""
		if len(problems) > 0 {
			text = problems.Join("\n")
		}
		if cfg.ACL.Enabled != c.on || cfg.ACL.DefaultPolicy != c.policy {
			t.Errorf("%s: on %v, policy %q", c.text, cfg.ACL.Enabled, cfg.ACL.DefaultPolicy)
		}
		if c.problem == "" && text != "" || !strings.Contains(text, c.problem) || strings.Contains(text, "s3cret") {
			t.Errorf("%s: problems %q, want %q", c.text, text, c.problem)
		}
	}
}

// Former token keys still work, and a reload changes only the tokens of the acl table.
func TestACLTokens(t *testing.T) {
	running, _ := built([]byte(`{"acl": {"enabled": true, "tokens": {"agent": "one", "master": "root"}}}`))
	next, problems := built([]byte(`{"acl": {"enabled": true, "default_policy": "deny", "tokens": {"agent": "two"}}, "acl_token": "three"}`))
	if len(problems) > 0 || running.ACL.Tokens.InitialManagement != "root" {
		t.Fatal(problems, running.ACL.Tokens.InitialManagement == "root")
	}
	waiting := KeepFixed(&running, &next)
	if strings.Join(waiting, " ") != "acl.default_policy" || next.ACL.DefaultPolicy != "allow" {
		t.Errorf("%q wait for a restart, the policy is %q", waiting, next.ACL.DefaultPolicy)
	}
	if next.ACL.Tokens.Agent != "two" || next.ACL.Tokens.Default != "three" {
		t.Error("the new tokens are not there")
	}
}

func TestEnrolledHostSavesAdoptedTokens(t *testing.T) {
	adopted := t.TempDir()
	if err := os.WriteFile(filepath.Join(adopted, AdoptedFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const enrolled = `enrolment { renew = true }, `
	for text, want := range map[string]bool{
		enrolled + `adopt_consul = "/opt/consul"`:                                           true,
		enrolled + fmt.Sprintf(`data_dir = %q`, adopted):                                    true,
		enrolled + fmt.Sprintf(`data_dir = %q`, t.TempDir()):                                false,
		enrolled + `adopt_consul = "/opt/consul", acl { enable_token_persistence = false }`: false,
		`adopt_consul = "/opt/consul"`:                                                      false,
	} {
		if got := validateText(text).cfg.ACL.EnableTokenPersistence; got != want {
			t.Errorf("%s: tokens are saved: %t", text, got)
		}
	}
}
