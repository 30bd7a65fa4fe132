package agent

import (
	"net/http"
	"regexp"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/pkg/decode"
)

// The API ignores unknown keys, because libraries send many. But with {"Check": {"HTTPS": "/health"}}, that leaves a
// service without a check, and DNS then hands out a dead instance. So a key is refused if it is plainly meant as a
// check, and the registration has no other.

// These match the folded path of an unknown key.
var (
	// keyInCheck is any key inside a check.
	keyInCheck = regexp.MustCompile(`^checks?\.`)
	// keyWithoutTarget is an option of Consul's checks that a library may always set.
	keyWithoutTarget = regexp.MustCompile(`\.(shell|h2pingusetls)$`)
	// keyOutsideCheck is a key of a check beside the service's name.
	keyOutsideCheck = regexp.MustCompile(
		`^(https?|tcp|udp|grpc|h2ping|icmp|ttl|script|args|scriptargs|osservice|aliasservice|aliasnode|interval)$`)
	// keyForCheck is another name for a check, such as HealthCheck or CheckURL.
	keyForCheck = regexp.MustCompile(
		`^((health|service)-?checks?|(liveness|readiness)?probe|(health|check|health-?check)-?(url|path|endpoint|https?|tcp|grpc|ttl))$`)
)

// meansCheck reports whether an unknown key of a service's registration is plainly meant to define a check.
func meansCheck(key decode.ForeignKey) bool {
	switch {
	case key.Empty, keyWithoutTarget.MatchString(key.Path):
		return false
	case keyOutsideCheck.MatchString(key.Path):
		return key.Nested || key.Value != "" // "HTTPS": true and "GRPC": 9000 describe the service
	case key.Path == "health":
		return key.Nested || strings.Contains(key.Value, "/") // and so does "Health": "ok"
	}
	return keyInCheck.MatchString(key.Path) || keyForCheck.MatchString(key.Path)
}

// requireCheck refuses a service without a check. meant is the first key for which meansCheck was true, or "".
func requireCheck(def catalog.ServiceDefinition, meant string) error {
	judgesHealth := func(c catalog.CheckDefinition) bool {
		return c.Kind() != catalog.KindNone && !catalog.IsTagCheck(c.ID)
	}
	if meant == "" || slices.ContainsFunc(def.Normalize().Checks, judgesHealth) {
		return nil
	}

	return catalog.Errorf(catalog.Invalid, `%.100s: unknown key, so the service would have no check; `+
		`write "Check": {"HTTP": "/health"}, or another kind inside "Check". For HTTPS, "HTTP" takes a whole URL`, meant)
}

// checkWarning is the first warning about the checks of a registration. The zero value is none.
type checkWarning struct {
	checkID string
	text    string
	isNew   bool // the agent did not have the check. Many programs register again every few seconds
}

// warningOf must run before the checks are registered.
func (h *handlers) warningOf(checks ...catalog.CheckDefinition) checkWarning {
	for _, c := range checks {
		// Consul accepts tls_ keys without TLS, and a refusal would take a program that sends them out of DNS.
		found := c.Warnings()
		for _, a := range c.AmbiguousTLS() {
			found = append(found, a.Warning())
		}
		if len(found) > 0 {
			return checkWarning{checkID: c.ID, text: found[0].Error(), isNew: h.Registrations.Check(c.ID) == nil}
		}
	}
	return checkWarning{}
}

// announce logs a warning about a new check, and returns the header for the caller.
func (h *handlers) announce(w checkWarning) http.Header {
	if w.text == "" {
		return nil
	}

	if w.isNew {
		h.Log.Warn("a check may not probe what it should", "check", w.checkID, "reason", w.text)
	}
	return http.Header{api.WarningHeader: {w.text}}
}
