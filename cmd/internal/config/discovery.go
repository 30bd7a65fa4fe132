package config

import (
	"regexp"
	"slices"
	"strings"
)

// clouds are the providers that muster-discover supports.
var clouds = []string{
	"aliyun", "aws", "azure", "digitalocean", "gce", "linode", "mdns", "os", "packet", "scaleway", "softlayer", "srv",
	"tencentcloud", "triton", "vsphere",
}

// IsDiscovery reports whether a retry_join entry is a cloud auto-join query, such as "provider=aws tag_key=...".
func IsDiscovery(text string) bool { return strings.Contains(text, "provider=") }

// discovery validates the provider name of an auto-join query. The provider validates the other fields.
func (b *builder) discovery(at, text string) {
	for _, field := range strings.Fields(text) {
		name, ok := strings.CutPrefix(field, "provider=")
		switch name = strings.Trim(name, `"'`); {
		case !ok:
		case name == "k8s":
			b.problem(at, "Kubernetes is not supported; use the DNS name of a headless service, which has the addresses of all its pods")
		case !slices.Contains(clouds, name):
			b.problem(at, "provider %q is not one of %s", name, strings.Join(clouds, ", "))
		}
	}
}

// secretField matches the fields of an auto-join query that hold credentials. tag_key is not one of them.
var secretField = regexp.MustCompile(`(?i)\b((?:\w*(?:secret|password|token|credential)\w*|\w*(?:access|api|account|auth)_?key\w*)=)("[^"]*"|'[^']*'|\S+)`)

// RedactJoin returns a retry_join entry without credentials, for logs and API responses.
func RedactJoin(text string) string {
	if !IsDiscovery(text) {
		return text
	}
	return secretField.ReplaceAllString(text, "${1}(hidden)")
}
