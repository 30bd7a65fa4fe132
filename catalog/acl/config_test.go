package acl

import (
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/catalog/pkg/decode"
)

func TestConfigFile(t *testing.T) {
	const file = `acl {
		enabled = true
		default_policy = "deny"
		down_policy = "async-cache"
		token_ttl = "1m"
		enable_key_list_policy = true
		tokens { initial_management = "root", agent = "a", dns = "d", agent_recovery = "r" }
	}`
	got, want := DefaultConfig(), DefaultConfig()
	want.Enabled, want.DefaultPolicy, want.DownPolicy, want.TokenTTL, want.EnableKeyListPolicy = true, "deny", "async-cache", time.Minute, true
	want.Tokens = AgentTokens{InitialManagement: "root", Agent: "a", DNS: "d", AgentRecovery: "r"}
	problems := decode.Decode("a.hcl", []byte(file), &got, decode.Options{File: true})
	if problems != nil || !reflect.DeepEqual(got, want) || got.Validate() != nil {
		t.Errorf("got %+v, problems %v, %v", got, problems, got.Validate())
	}
	if got.Fallback() != Deny || DefaultConfig().Fallback() != Write {
		t.Error("the default policy is not what the file says")
	}
}

func TestFormerKeys(t *testing.T) {
	var keys []string
	for _, key := range decode.Keys(reflect.TypeFor[Config]()) {
		keys = append(keys, key.Name)
	}
	for former, now := range FormerKeys() {
		if !slices.Contains(keys, now) {
			t.Errorf("%s belongs to %s, which is not a key", former, now)
		}
	}
}

func TestConfigValidate(t *testing.T) {
	for _, c := range []struct {
		change func(*Config)
		want   string
	}{
		{func(*Config) {}, ""},
		{func(c *Config) { c.DefaultPolicy = "Deny" }, `acl.default_policy: is "Deny", write one of allow, deny`},
		{func(c *Config) { c.DownPolicy = "" }, `acl.down_policy: is "", write one of allow, deny, extend-cache, async-cache`},
		{func(c *Config) { c.RoleTTL = -time.Second }, `acl.role_ttl: -1s is negative`},
		{func(c *Config) { c.Tokens.Agent = "secret\n" }, `acl.tokens.agent: has a blank or a control character, which no request can send`},
		{func(c *Config) { c.Tokens.DNS = Hidden }, `acl.tokens.dns: is "<hidden>", which is the placeholder for a hidden secret`},
		{func(c *Config) { c.Tokens.InitialManagement = "anonymous" }, `acl.tokens: "anonymous" is the token of everybody, so it must not be that of an operator`},
	} {
		config := DefaultConfig()
		c.change(&config)
		got := ""
		if err := config.Validate(); err != nil {
			got = err.Error()
		}
		if got != c.want || strings.Contains(got, "secret\n") {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestSetAgentToken(t *testing.T) {
	for _, c := range []struct{ kind, secret, name, want string }{
		{"default", "x", "default", ""},
		{"acl_token", "x", "default", ""},
		{"agent", "", "agent", ""},
		{"dns", "x", "dns", ""},
		{"config_file_service_registration", "x", "config_file_service_registration", ""},
		{"agent_master", "x", "agent_recovery", ""},
		{"replication", "x", "replication", ""},
		{"initial_management", "x", "", `Token "initial_management" is unknown`},
		{"dns", "a b", "", "acl.tokens.dns: has a blank or a control character, which no request can send"},
	} {
		before := AgentTokens{Agent: "a"}
		tokens := before
		name, err := tokens.Set(c.kind, c.secret)
		if name != c.name || (err == nil) != (c.want == "") || err != nil && err.Error() != c.want || (tokens == before) != (err != nil) {
			t.Errorf("%s: got %q, %v; want %q, %s", c.kind, name, err, c.name, c.want)
		}
	}
}

func TestAgentTokensForWhat(t *testing.T) {
	for _, c := range []struct {
		tokens AgentTokens
		want   string
	}{
		{AgentTokens{}, "||"},
		{AgentTokens{Default: "d"}, "d|d|d"},
		{AgentTokens{Default: "d", Agent: "a", DNS: "n", ConfigFileServiceRegistration: "s"}, "a|n|s"},
	} {
		if got := c.tokens.ForAgent() + "|" + c.tokens.ForDNS() + "|" + c.tokens.ForServices(); got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func TestSecretsDoNotShow(t *testing.T) {
	token := Token{AccessorID: id(1), SecretID: "hunter2"}
	config := Config{Tokens: AgentTokens{DNS: "hunter2"}}
	var log strings.Builder
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "config", config, "token", token, "row", &token)
	slog.New(slog.NewJSONHandler(&log, nil)).Info("x", "config", config, "token", token, "row", &token)
	fmt.Fprintf(&log, "%v %+v %#v %s %q %v %+v %s", config, config, config, config.Tokens.DNS, config.Tokens.DNS, token, &token, token)
	if strings.Contains(log.String(), "hunter2") || !strings.Contains(log.String(), id(1)) {
		t.Error(log.String())
	}
}

func TestCutOff(t *testing.T) {
	for _, c := range []struct {
		down, fallback string
		since          time.Duration
		loaded         bool
		forAll         Level
		byCopy         bool
	}{
		{"extend-cache", "deny", time.Hour, true, Deny, true},
		{"async-cache", "allow", time.Hour, false, Write, false},
		{"extend-cache", "deny", 0, false, Deny, false},
		{"allow", "deny", 30 * time.Second, true, Deny, true},
		{"allow", "deny", 31 * time.Second, true, Write, false},
		{"deny", "allow", 31 * time.Second, true, Deny, false},
		{"deny", "allow", 0, false, Deny, false},
	} {
		config := DefaultConfig()
		config.DownPolicy, config.DefaultPolicy = c.down, c.fallback
		if forAll, byCopy := config.CutOff(c.since, c.loaded); forAll != c.forAll || byCopy != c.byCopy {
			t.Errorf("%+v: got %v, %v", c, forAll, byCopy)
		}
	}
}

func TestModeUnder(t *testing.T) {
	servers := []string{"off", "allow+report", "deny+report", "allow", "deny"}
	for client, want := range map[string][]string{
		"off":          {"off", "allow+report", "deny+report", "allow", "deny"},
		"allow+report": {"allow+report", "allow+report", "deny+report", "allow", "deny"},
		"deny+report":  {"deny+report", "deny+report", "deny+report", "allow", "deny"},
		"allow":        {"allow", "allow", "allow", "allow", "deny"},
		"deny":         {"deny", "deny", "deny", "deny", "deny"},
	} {
		for i, server := range servers {
			if got := ParseMode(client).Under(ParseMode(server)).String(); got != want[i] {
				t.Errorf("%s under %s is %s, want %s", client, server, got, want[i])
			}
		}
	}
}
