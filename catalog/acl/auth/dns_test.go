package auth

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/state"
)

func aclID(n int) string { return fmt.Sprintf("10000000-0000-4000-8000-%012d", n) }

// policy and token return commands that create a policy and a token. A token's secret is "secret" followed by its
// number.
func policy(n int, rules string) *command.ChangeACL {
	return &command.ChangeACL{Change: acl.Change{SetPolicy: &acl.Policy{ID: aclID(n), Name: fmt.Sprint("p", n), Rules: rules}}}
}

func token(n, policy int, expires *time.Time) *command.ChangeACL {
	return &command.ChangeACL{Change: acl.Change{SetToken: &acl.Token{
		AccessorID: aclID(n), SecretID: fmt.Sprint("secret", n), ExpirationTime: expires,
		Grants: acl.Grants{Policies: []acl.Link{{ID: aclID(policy)}}},
	}}}
}

// DNSReader follows each change, and returns the same pointer while the permissions are unchanged.
func TestDNSReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		log := slog.New(slog.DiscardHandler)
		settings := acl.DefaultConfig()
		settings.DefaultPolicy = "deny"
		x := NewEnforcer(Config{ACL: settings, Datacenter: "dc1", Client: true, Logger: log})
		x.settings.DownPolicy = "deny"
		tomorrow := time.Now().Add(24 * time.Hour)
		var last *Reader
		for _, step := range []struct {
			name    string
			do      command.Command
			secrets *acl.AgentTokens
			wait    time.Duration
			age     time.Duration
			changes bool
			want    string
		}{
			{name: "no token", changes: true, want: acl.AnonymousID},
			{name: "a level", do: &command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}}, want: acl.AnonymousID},
			{name: "a secret before there are tokens", secrets: &acl.AgentTokens{Default: "secret2"}, want: acl.AnonymousID},
			{name: "the policy", do: policy(1, `service_prefix "" { policy = "read" }`), want: acl.AnonymousID},
			{name: "the bootstrap", do: &command.ChangeACL{Change: acl.InitialToken("root", acl.Fresh{Now: time.Now(), ID: aclID(9)})}, changes: true, want: "ACL not found"},
			{name: "the token", do: token(2, 1, &tomorrow), changes: true, want: aclID(2)},
			{name: "another token", do: token(3, 1, nil), want: aclID(2)},
			{name: "acl.tokens.dns", secrets: &acl.AgentTokens{Default: "secret2", DNS: "secret3"}, changes: true, want: aclID(3)},
			{name: "and back", secrets: &acl.AgentTokens{Default: "secret2"}, changes: true, want: aclID(2)},
			{name: "no server for long", age: time.Minute, changes: true, want: errNoServer.Error()},
			{name: "a server again", changes: true, want: aclID(2)},
			{name: "time", wait: time.Hour, want: aclID(2)},
			{name: "the end of the token", wait: 23 * time.Hour, changes: true, want: "ACL not found"},
		} {
			if step.do != nil {
				if _, err := state.Apply(state.Applied()+1, step.do); err != nil {
					t.Fatal(step.name, err)
				}
			}
			if step.secrets != nil {
				x.ConfigureTokens(*step.secrets)
			}
			time.Sleep(step.wait)
			access := x.DNSReader(state.Snapshot(), step.age)
			got := x.dns.last.Load().Who.AccessorID
			if err := x.dns.last.Load().Err; err != nil {
				got = err.Error()
			}
			if got != step.want || (access != last) != step.changes {
				t.Errorf("%s: %s, changed %t; want %s, %t", step.name, got, access != last, step.want, step.changes)
			}
			if n := testing.AllocsPerRun(10, func() { x.DNSReader(state.Snapshot(), step.age) }); n > 0 {
				t.Errorf("%s: %v allocations", step.name, n)
			}
			last = access
		}
	})
}
