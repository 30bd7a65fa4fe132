package console

import (
	"strings"
	"testing"
)

func TestHintAfterARefusal(t *testing.T) {
	const (
		forKey    = `Permission denied: token with AccessorID 'a' lacks permission 'key:write' on "app/color"`
		forEvents = `ACLs hide the result, because the request needs a token with these rules: event "a" { policy = "read" }`
		forACLs   = `Permission denied: token with AccessorID 'a' lacks permission 'acl:write'`
	)

	for _, tt := range []struct{ name, advice, refusal, want, never string }{
		{"keys with the host's token", adviceToManage, forKey, "Get a token for keys", "management"},
		{"keys without a token", adviceToUseSudo, forKey, "Get a token for keys", "sudo"},
		{"a watch of events", adviceToUseSudo, forEvents, "Get a token for keys", "sudo"},
		{"ACLs with the host's token", adviceToManage, forACLs, "management token", "keys"},
		{"ACLs without a token", adviceToUseSudo, forACLs, "sudo", "keys"},
	} {
		own := &ownToken{}
		own.advice.Store(tt.advice)

		if got := own.hint(tt.refusal); !strings.Contains(got, tt.want) || strings.Contains(got, tt.never) {
			t.Errorf("%s: the hint is %q, want %q and not %q", tt.name, got, tt.want, tt.never)
		}
	}
}
