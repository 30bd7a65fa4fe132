package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestHideURLTokens(t *testing.T) {
	for text, want := range map[string]string{
		"HTTP GET http://a/?token=s3: 200 OK":       "HTTP GET http://a/?token=<hidden>: 200 OK",
		`Post "http://a/?x=1&Token=a:b&y=2": EOF`:   `Post "http://a/?x=1&Token=<hidden>&y=2": EOF`,
		"http://a/?%74oken=s3&access_token=s4#part": "http://a/?%74oken=<hidden>&access_token=<hidden>#part",
		"http://a/?next=/b?token=s3":                "http://a/?next=/b?token=<hidden>",
		"http://a/?token=<hidden>":                  "http://a/?token=<hidden>",
		"http://a/?tokens=3&token=":                 "http://a/?tokens=3&token=",
	} {
		if got := HideURLTokens(text); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestRedactURL(t *testing.T) {
	for _, c := range []struct{ name, url, want string }{
		{"five characters are a setting", "http://a/?lag=16MB&full=false", "http://a/?lag=16MB&full=false"},
		{"six may be a secret", "http://a/?lag=16MB&code=123456&x=1", "http://a/?lag=16MB&code=<hidden>&x=1"},
		{"characters count, and not bytes", "/?city=Köln", "/?city=Köln"},
		{"a token of any length", "/?token=a&%41ccess_Token=b", "/?token=<hidden>&%41ccess_Token=<hidden>"},
		{"punctuation in a value", `/?key=a'b"c d?e=f:`, "/?key=<hidden>"},
		{"punctuation in a name", "/?auth[key]=s3cret", "/?auth[key]=<hidden>"},
		{"a fragment", "/?a=1#key=s3cret", "/?a=1#key=<hidden>"},
		{"a parameter without a value", "/?standbyok&token=", "/?standbyok&token="},
		{"a password", "https://user:p@ss@a:8443/b@c", "https://xxxxx@a:8443/b@c"},
		{"a port is no password", "http://a:80/b@c", "http://a:80/b@c"},
		{"a wrong URL", "htp://user:pass@a/%?key=s3cret", "htp://xxxxx@a/%?key=<hidden>"},
		{"a key in the place of the user", "http://sk_live_1@a/", "http://xxxxx@a/"},
		{"the path stays", "http://a/hooks/abcdefgh", "http://a/hooks/abcdefgh"},
	} {
		if got := RedactURL(c.url); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestEchoRedactor(t *testing.T) {
	redact := EchoRedactor("http://a/?lag=16MB&role=primary&key=s3cret&key=s3cret-too")

	for text, want := range map[string]string{
		"Cannot GET /?lag=16MB&key=s3cret":   "Cannot GET /?lag=16MB&key=<hidden>",
		`<a href="/b?x=1&amp;key=s3cret">`:   `<a href="/b?x=1&amp;key=<hidden>">`,
		`{"url": "/?x=1\u0026key=s3cret"}`:   `{"url": "/?x=1\u0026key=<hidden>"}`,
		"key=s3cret-too":                     "key=<hidden>",
		"is the primary, see /?page=details": "is the primary, see /?page=details",
	} {
		if got := redact(text); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func TestProblemsOfACheckHideTheSecretsInItsURL(t *testing.T) {
	const query = "?api_key=s3cret"
	withoutPort := ServiceDefinition{Name: "web"}
	check := func(url string) *CheckDefinition {
		return &CheckDefinition{Name: "c", HTTP: url + query, Interval: time.Second}
	}
	observed := check("/health")
	observed.ServiceID = "web"
	observed.Observers = 3

	for name, problems := range map[string]Problems{
		"a wrong scheme":           check("htp://a/").Validate(false),
		"two slashes":              check("//a/").Validate(false),
		"a wrong escape":           check("/%zz").Validate(false),
		"a path without a service": check("/health").Validate(false),
		"a path with observers":    observed.Validate(false),
		"a service without a port": withoutPort.ValidateCheck(check("/health")),
	} {
		text := fmt.Sprint(problems)
		if strings.Contains(text, "s3cret") || !strings.Contains(text, "api_key=<hidden>") {
			t.Errorf("%s: the problems must quote the URL without its secret: %s", name, text)
		}
	}
}
