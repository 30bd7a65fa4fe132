package config

import (
	"regexp"
	"slices"
	"strings"
)

// clouds are the providers that muster-discover knows.
var clouds = []string{
	"aliyun", "aws", "azure", "digitalocean", "gce", "linode", "mdns", "os", "packet", "scaleway", "softlayer", "srv",
	"tencentcloud", "triton", "vsphere",
}

// IsDiscovery reports whether an entry of retry_join has a cloud asked for addresses: "provider=aws tag_key=...".
func IsDiscovery(text string) bool { return strings.Contains(text, "provider=") }

// discovery judges such an entry. What a provider needs is for it to say.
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

// secretField is a field of an entry that asks a cloud, with a value that nobody else is to see. Names of tags are none.
var secretField = regexp.MustCompile(`(?i)\b((?:\w*(?:secret|password|token|credential)\w*|\w*(?:access|api|account|auth)_?key\w*)=)("[^"]*"|'[^']*'|\S+)`)

// ShownJoin returns an entry of retry_join for logs and clients, without secrets.
func ShownJoin(text string) string {
	if !IsDiscovery(text) {
		return text
	}
	return secretField.ReplaceAllString(text, "${1}(hidden)")
}
