package watches

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/watch"
	"muster/cmd/internal/config"
)

// The answers of a fake agent to a token.
const (
	full   = "full"
	empty  = "empty"  // there really is nothing
	hidden = "hidden" // empty, with the header that names the missing rules
	gone   = "gone"   // the token is unknown
	cutOff = "cutOff" // hidden by down_policy
)

// fakeAgent has the default token "default" and the host's token "host". It records the tokens that are sent.
func fakeAgent(answers map[string]string, sent *[]string) Agent {
	serve := func(w http.ResponseWriter, r *http.Request) {
		secret := r.Header.Get("X-Consul-Token")
		*sent = append(*sent, secret)

		w.Header().Set("X-Consul-Index", "7")
		switch answers[secret] {
		case full:
			fmt.Fprint(w, `[1]`)
		case gone:
			http.Error(w, "ACL not found", http.StatusForbidden)
		case hidden:
			w.Header().Set(api.MissingRulesHeader, "RULES")
			fmt.Fprint(w, `[]`)
		case cutOff:
			w.Header().Set(api.MissingRulesHeader, "RULES"+api.DownPolicyRemark)
			fmt.Fprint(w, `[]`)
		default:
			fmt.Fprint(w, `[]`)
		}
	}

	return Agent{
		Datacenter: "dc1",
		Client: func(secret string) (*client.Client, error) {
			return client.New(client.Config{Via: http.HandlerFunc(serve), Token: secret})
		},
		Tokens: func() acl.AgentTokens {
			return acl.AgentTokens{Default: "default", ConfigFileServiceRegistration: "host"}
		},
	}
}

func TestRead(t *testing.T) {
	type answers = map[string]string
	nodes := config.Watch{Plan: watch.Plan{Type: "nodes"}}
	remote := config.Watch{Plan: watch.Plan{Type: "nodes", Datacenter: "dc2"}}

	for _, tt := range []struct {
		name    string
		def     config.Watch
		answers answers
		sent    string
		want    string // the body, "skipped" or "failed"
	}{
		{"the default token comes first", nodes, answers{"default": full, "host": full}, "default", "[1]"},
		{"a true empty result stands", nodes, answers{"default": empty, "host": full}, "default", "[]"},
		{"the host's token stands in", nodes, answers{"default": hidden, "host": full}, "default host", "[1]"},
		{"the host's token may find nothing", nodes, answers{"default": hidden, "host": empty}, "default host", "[]"},
		{"neither token sees anything", nodes, answers{"default": hidden, "host": hidden}, "default host", "skipped"},
		{"an unknown token is an error", nodes, answers{"default": gone, "host": full}, "default", "failed"},
		{"down_policy is no reason to use the host's token", nodes, answers{"default": cutOff, "host": full}, "default", "failed"},

		{"a watch keeps its own token", config.Watch{Plan: nodes.Plan, Token: "own"}, answers{"own": hidden, "host": full}, "own", "skipped"},
		{"events need their own", config.Watch{Plan: watch.Plan{Type: "event"}}, answers{"default": hidden, "host": full}, "default", "skipped"},
		{"keys need their own", config.Watch{Plan: watch.Plan{Type: "keyprefix", Prefix: "/"}}, answers{"default": hidden, "host": full}, "default", "skipped"},

		{"another datacenter never gets the host's token", remote, answers{"default": hidden, "host": full}, "default", "skipped"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var sent []string
			r := &reader{agent: fakeAgent(tt.answers, &sent), def: tt.def}
			body, _, err := r.read(t.Context(), 0)

			got := string(body)
			if errors.Is(err, watch.ErrHidden) {
				got = "skipped"
			} else if err != nil {
				got = "failed"
			}

			if got != tt.want {
				t.Errorf("got %s (%v), want %s", got, err, tt.want)
			}
			if tokens := strings.Join(sent, " "); tokens != tt.sent {
				t.Errorf("sent the tokens %q, want %q", tokens, tt.sent)
			}

			last := sent[len(sent)-1]
			sent = nil
			_, _, _ = r.read(t.Context(), 7) // only its token matters
			if len(sent) != 1 || sent[0] != last {
				t.Errorf("waited with the tokens %q, want %q", sent, last)
			}
		})
	}
}

// Only the answers of another datacenter tell what a token may read there.
func TestBlindWatchOfAnotherDatacenter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		m := New("", fakeAgent(map[string]string{"default": hidden}, &sent), slog.New(slog.DiscardHandler))
		defer m.Close()

		m.Set([]config.Watch{{Plan: watch.Plan{Type: "nodes", Datacenter: "dc2"}}})
		synctest.Wait()

		const want = "the handler of the watch of nodes in dc2 does not run: it can read nothing, because its token lacks these rules: RULES"
		if got := strings.Join(m.Blind(), "\n"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
