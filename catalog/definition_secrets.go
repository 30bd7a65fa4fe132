package catalog

import (
	"slices"
	"strings"

	"muster/catalog/acl"
)

// WithoutSecrets returns a definition in the form that everybody may read who sees the check. Its body, its headers other
// than Host, and the secrets in its URL are hidden. The receiver may be nil.
func (d *CheckDefinition) WithoutSecrets() *CheckDefinition {
	if d == nil {
		return nil
	}

	shown := *d
	shown.HTTP = RedactURL(d.HTTP)
	if d.Body != "" {
		shown.Body = acl.Hidden
	}

	if len(d.Header) > 0 {
		shown.Header = make(map[string][]string, len(d.Header))
	}
	for name, values := range d.Header {
		if !strings.EqualFold(name, "Host") {
			values = []string{acl.Hidden}
		}
		shown.Header[name] = values
	}
	return &shown
}

// HasHiddenSecrets reports whether a definition has the placeholder of a reply where a secret belongs.
func (d *CheckDefinition) HasHiddenSecrets() bool {
	for _, values := range d.Header {
		if slices.Contains(values, acl.Hidden) {
			return true
		}
	}
	return d.Send == acl.Hidden || d.Body == acl.Hidden || isRedactedURL(d.HTTP)
}

// RestoreSecrets replaces the placeholders in a definition by the secrets of the stored one. It does so only if the check
// keeps its target, because a secret must not go to an address that it was not meant for.
func (d *CheckDefinition) RestoreSecrets(stored *CheckDefinition) {
	shownURL := RedactURL(stored.HTTP)
	if d.TCP != stored.TCP || d.UDP != stored.UDP || RedactURL(d.HTTP) != shownURL {
		return
	}

	if d.HTTP == shownURL {
		d.HTTP = stored.HTTP
	}
	if d.Send == acl.Hidden && stored.Send != "" {
		d.Send = stored.Send
	}
	if d.Body == acl.Hidden && stored.Body != "" {
		d.Body = stored.Body
	}

	for name, values := range d.Header {
		if secret, known := stored.Header[name]; known && slices.Equal(values, []string{acl.Hidden}) {
			d.Header[name] = secret
		}
	}
}
