package acl

import (
	"encoding/base64"
	"reflect"
	"time"

	"muster/catalog/pkg/decode"
)

// MaxBody is the largest request about ACLs in bytes: rules of the full size, with each line break and quote escaped.
const MaxBody = 2*MaxRulesSize + 64<<10

// DecodeBody reads a [Token], [Policy] or [Role] from a request. Clients send back what they have read, with hashes, times and
// indexes. Fields that do not exist are refused: a misspelt one would leave a token without a policy, or a policy without limits.
func DecodeBody(body []byte, into any) error {
	what := reflect.TypeOf(into).Elem().Name()
	if len(body) > MaxBody {
		return errorf(TooLarge, "%s decoding failed: the body has %d bytes, the limit is %d", what, len(body), MaxBody)
	}
	problems := decode.Decode("", body, into, decode.Options{
		Known: foreignField,
		Texts: map[reflect.Type]decode.TextReader{
			reflect.TypeFor[time.Time](): readTime,
			reflect.TypeFor[[]byte]():    readBytes,
		},
	})
	if len(problems) > 0 {
		return errorf(Invalid, "%s decoding failed: %s", what, problems[:min(len(problems), maxShown)].Join("; "))
	}
	return nil
}

// foreignField judges fields that only Consul has.
func foreignField(key decode.ForeignKey) (refusal string, known bool) {
	switch key.Path {
	case "namespace", "partition":
		if key.Idle || key.Value == "default" {
			return "", true
		}
		return "muster has none, leave it out", true
	case "authmethod", "authmethodnamespace", "legacy", "rules":
		if key.Idle {
			return "", true
		}
		return "cannot be set for this object", true
	case "templatedpolicies.templateid":
		return "", true
	}
	return "", false
}

func readTime(_ string, to any, text string) error {
	at, err := time.Parse(time.RFC3339Nano, text)
	if err != nil {
		return errorf(Invalid, "%.40q is not a time, write it as \"2026-01-02T15:04:05Z\"", text)
	}
	*to.(*time.Time) = at
	return nil
}

func readBytes(_ string, to any, text string) error {
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return errorf(Invalid, "is not base64")
	}
	*to.(*[]byte) = b
	return nil
}
