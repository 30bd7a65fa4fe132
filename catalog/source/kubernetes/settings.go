package kubernetes

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"muster/catalog"
)

// Settings configure the copy of one cluster's Services.
type Settings struct {
	Cluster    string `key:"cluster"`    // names the cluster in the catalog; empty turns the source off
	Kubeconfig string `key:"kubeconfig"` // empty means the service account of the agent's pod
	Context    string `key:"context"`    // of the kubeconfig; empty means its current one
	// ACLTokenFile holds the token for writes to the catalog, and is read for each. Empty means the agent's token.
	ACLTokenFile string `key:"acl_token_file"`
	// Namespaces maps a namespace, or a pattern, to patterns of the service names that it may take. Nothing else is copied.
	Namespaces map[string][]string `key:"namespaces"`
	Explicit   bool                `key:"explicit"` // copy only Services whose annotation asks for it
	// Prefix and NamespaceSuffix turn a Service's name into PREFIXNAME-NAMESPACE. They do not apply to an annotated name.
	Prefix          string `key:"prefix"`
	NamespaceSuffix bool   `key:"namespace_suffix"`
	Tag             string `key:"tag"`          // of all instances; empty means defaultTag
	AlwaysPods      bool   `key:"always_pods"`  // register pods instead of load balancers, nodes and external IPs
	InternalIPs     bool   `key:"internal_ips"` // register a node's internal address even if it has an external one
}

const (
	defaultTag = "k8s"
	// ownNamespace stands for a Service's namespace in a pattern of names.
	ownNamespace = "{namespace}"
	// systemPrefix begins the namespaces that Kubernetes reserves for itself.
	systemPrefix = "kube-"
)

// UnmatchableEntries returns an error for each part of Namespaces that can never match.
func (s *Settings) UnmatchableEntries() (errs []error) {
	for _, namespace := range slices.Sorted(maps.Keys(s.Namespaces)) {
		names := s.Namespaces[namespace]
		switch {
		case strings.ContainsAny(namespace, "{}./"):
			errs = append(errs, fmt.Errorf(`%q matches no namespace: write a name, or a pattern such as "team-*"`, namespace))
		case strings.HasPrefix(namespace, systemPrefix) && strings.ContainsAny(namespace, "*?[") && len(names) > 0:
			errs = append(errs, fmt.Errorf(`%q matches no namespace, because patterns skip those that begin with %q: list each by its name, such as "kube-system"`, namespace, systemPrefix))
		}
		for _, name := range names {
			if strings.ContainsAny(strings.ReplaceAll(name, ownNamespace, ""), "{}./") {
				errs = append(errs, fmt.Errorf(`%q matches no service: names have no dot or slash, and the only placeholder is %s, as in "%[2]s-*"`, name, ownNamespace))
			}
		}
	}
	return errs
}

// namesOf returns the patterns of the names that a namespace may take. Its own entry overrides all patterns, and no
// pattern matches a system namespace.
func (s *Settings) namesOf(namespace string) (patterns []string) {
	if own, listed := s.Namespaces[namespace]; listed || strings.HasPrefix(namespace, systemPrefix) {
		return own
	}
	for pattern, names := range s.Namespaces {
		if matches(pattern, namespace) {
			patterns = append(patterns, names...)
		}
	}
	return patterns
}

// permits reports whether a namespace may take a service name. None may take that of the servers.
func (s *Settings) permits(namespace, name string) bool {
	return !catalog.EqualFold(name, catalog.ServersService) && slices.ContainsFunc(s.namesOf(namespace), func(pattern string) bool {
		return matches(strings.ReplaceAll(pattern, ownNamespace, namespace), name)
	})
}

// matches ignores case, as service names do.
func matches(pattern, name string) bool {
	ok, _ := path.Match(catalog.Fold(pattern), catalog.Fold(name)) // the configuration refuses bad patterns
	return ok
}
