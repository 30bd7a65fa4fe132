package agent

import (
	"reflect"
	"slices"

	"muster/catalog/local"
	"muster/cmd/internal/config"
)

// applied holds the changes of a reload that the settings do not show.
type applied struct {
	services     local.Diff
	sources      []string // in their own words
	certificates bool
}

// changesOf names what a reload has changed. It gives no values, which may be secrets.
//
// Some settings have words of their own. These are reverted in the copy next, and what then still differs is named by
// its key. So a new key needs no line here.
func changesOf(old *config.Config, next config.Config, also applied) []string {
	var changed []string
	name := func(words string, differs ...bool) {
		if slices.Contains(differs, true) {
			changed = append(changed, words)
		}
	}

	name(also.services.String(), also.services != local.Diff{})
	name("DNS settings", !reflect.DeepEqual(old.DNSConfig(), next.DNSConfig()))
	next.DNS = old.DNS

	name("watches", revert(&next.Watches, old.Watches))
	name("remote execution",
		revert(&next.DisableRemoteExec, old.DisableRemoteExec), revert(&next.RemoteExecAllow, old.RemoteExecAllow))

	changed = append(changed, also.sources...)
	if old.Server { // its source has named the sync with Consul
		next.Consul = old.Consul
	}

	name("guard", revert(&next.Guard, old.Guard))
	name("tokens of the agent", revert(&next.ACL.Tokens, old.ACL.Tokens))
	name("certificates", also.certificates)
	name("allowed hosts", !slices.Equal(next.HTTP.AllowedHosts, old.HTTP.AllowedHosts))
	next.HTTP.AllowedHosts = old.HTTP.AllowedHosts

	name("limits", revert(&next.RequestLimits, old.RequestLimits), revert(&next.MaxDataBytes, old.MaxDataBytes))
	name("max_level", revert(&next.MaxLevel, old.MaxLevel))
	name("log level", revert(&next.LogLevel, old.LogLevel))
	name("node meta", revert(&next.NodeMeta, old.NodeMeta))
	name("locality", revert(&next.Locality, old.Locality))

	changed = append(changed, config.ChangedKeys(old, &next)...)
	if len(changed) == 0 {
		return []string{also.services.String()} // "nothing changed"
	}
	return changed
}

// revert gives a setting its old value, and reports whether it had another.
func revert[T any](setting *T, old T) bool {
	differs := !reflect.DeepEqual(*setting, old)
	*setting = old
	return differs
}
