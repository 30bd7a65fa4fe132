package kubernetes

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/source/kubernetes/kubeapi"
)

// The annotations of consul-k8s.
const (
	annotationPrefix = "consul.hashicorp.com/service-"
	annotationSync   = annotationPrefix + "sync"
	annotationName   = annotationPrefix + "name"
	annotationPort   = annotationPrefix + "port"
	annotationTags   = annotationPrefix + "tags"
	annotationWeight = annotationPrefix + "weight"
	annotationMeta   = annotationPrefix + "meta-"
)

// The meta of nodes and instances. All keys but the cluster's are those of consul-k8s.
const (
	metaPrefix    = "external-k8s-"
	metaCluster   = metaPrefix + "cluster"
	metaNamespace = metaPrefix + "ns"
	metaRefKind   = metaPrefix + "ref-kind"
	metaRefName   = metaPrefix + "ref-name"
	metaNode      = metaPrefix + "node-name"
	metaZone      = metaPrefix + "topology-zone"
)

// Every instance repeats its Service's tags, meta and ports, on every agent. So they have limits.
const (
	maxAnnotatedBytes = 4096 // of tags and meta together
	maxPorts          = 100
)

// template is what all instances of a Service share.
type template struct {
	name    string
	tags    []string
	meta    map[string]string
	weights catalog.Weights
}

func (t *template) equal(o *template) bool {
	return t.name == o.name && slices.Equal(t.tags, o.tags) && maps.Equal(t.meta, o.meta) && t.weights == o.weights
}

// problems are the mistakes in a Service, for the log.
type problems []string

func (p *problems) add(format string, args ...any) { *p = append(*p, fmt.Sprintf(format, args...)) }

// nameOf returns a Service's name in the catalog, or "" if it is not copied.
func (s *Settings) nameOf(svc *kubeapi.Service, p *problems) string {
	m := &svc.Metadata
	wanted := !s.Explicit
	if text, given := m.Annotations[annotationSync]; given {
		if value, err := strconv.ParseBool(text); err == nil {
			wanted = value
		} else {
			p.add("%s is ignored: %.40q is neither true nor false", annotationSync, text)
		}
	}
	if !wanted {
		return ""
	}
	if svc.Spec.Type == kubeapi.ExternalName {
		p.add("it is not copied: its type is %s", kubeapi.ExternalName)
		return ""
	}
	name := s.Prefix + m.Name
	if s.NamespaceSuffix {
		name += "-" + m.Namespace
	}
	if text, given := m.Annotations[annotationName]; given {
		name = strings.TrimSpace(text)
	}
	if err := catalog.ValidServiceName(name); err != nil {
		p.add("it is not copied: %v", err)
		return ""
	}
	if !s.permits(m.Namespace, name) {
		p.add("it is not copied: kubernetes.namespaces does not give its namespace the name %q", name)
		return ""
	}
	return name
}

// templateOf reads a Service's annotations. It ignores bad ones, so that a typo takes no service down.
func (s *Settings) templateOf(svc *kubeapi.Service, name string, p *problems) template {
	t := template{name: name, tags: []string{cmp.Or(s.Tag, defaultTag)}, meta: map[string]string{}, weights: catalog.DefaultWeights}
	annotations := svc.Metadata.Annotations
	size := len(annotations[annotationTags])
	for _, key := range slices.Sorted(maps.Keys(annotations)) {
		switch name, isMeta := strings.CutPrefix(key, annotationMeta); {
		case !isMeta:
		case name == catalog.MetaSource, name == catalog.MetaCopy, strings.HasPrefix(name, metaPrefix):
			p.add("%s is ignored: muster sets this key itself", key)
		default:
			t.meta[name] = annotations[key]
			size += len(name) + len(annotations[key])
		}
	}
	if size > maxAnnotatedBytes {
		p.add("its tags and meta are ignored: they have %d bytes, the limit is %d", size, maxAnnotatedBytes)
		t.meta = map[string]string{}
	} else {
		t.tags = append(t.tags, splitTags(annotations[annotationTags])...)
	}
	if n := len(svc.Spec.Ports); n > maxPorts {
		p.add("only %d of its %d ports are copied", maxPorts, n)
	}
	for i, port := range svc.Spec.Ports {
		if port.Name != "" && i < maxPorts {
			t.meta["port-"+port.Name] = strconv.Itoa(port.Port)
		}
	}
	t.meta[catalog.MetaSource], t.meta[metaCluster], t.meta[metaNamespace] = Kind, s.Cluster, svc.Metadata.Namespace

	if text := annotations[annotationWeight]; text != "" {
		if weight, ok := parseUint16(text); ok {
			t.weights.Passing = weight
		} else {
			p.add("%s is ignored: %.40q is not in 1..65535", annotationWeight, text)
		}
	}
	return t
}

// splitTags splits a list at its commas. A backslash before a comma keeps that comma in the tag.
func splitTags(list string) (tags []string) {
	const escaped = "\x00"
	for tag := range strings.SplitSeq(strings.ReplaceAll(list, `\,`, escaped), ",") {
		if tag = strings.TrimSpace(strings.ReplaceAll(tag, escaped, ",")); tag != "" {
			tags = append(tags, tag)
		}
	}
	return tags
}

// parseUint16 parses a port or a weight. Zero is neither.
func parseUint16(text string) (n int, ok bool) {
	n, err := strconv.Atoi(strings.TrimSpace(text))
	return n, err == nil && n >= 1 && n <= math.MaxUint16
}

// defaultPort selects the port for clients that name none: by its number if that is not 0, else by its name.
type defaultPort struct {
	name   string
	number int
}

// defaultPortOf returns the annotated port, or else the Service's first.
func defaultPortOf(svc *kubeapi.Service, p *problems) defaultPort {
	if text, given := svc.Metadata.Annotations[annotationPort]; given {
		if number, ok := parseUint16(text); ok {
			return defaultPort{number: number}
		}
		if slices.ContainsFunc(svc.Spec.Ports, func(port kubeapi.Port) bool { return port.Name == text }) {
			return defaultPort{name: text}
		}
		p.add("%s is ignored: %.40q is neither a number nor the name of one of its ports", annotationPort, text)
	}
	if len(svc.Spec.Ports) == 0 {
		return defaultPort{}
	}
	return defaultPort{name: svc.Spec.Ports[0].Name}
}

// missingIn reports whether the pods of a slice lack the default port. That happens only to a port whose target is the
// name of a container port. A slice with a port that its Service does not have is merely behind.
func (d defaultPort) missingIn(slice *kubeapi.EndpointSlice, svc *kubeapi.Service) bool {
	index := func(ports []kubeapi.Port, name string) int {
		return slices.IndexFunc(ports, func(p kubeapi.Port) bool { return p.Name == name })
	}
	at := index(svc.Spec.Ports, d.name)
	return d.number == 0 && at >= 0 && svc.Spec.Ports[at].HasNamedTarget() && index(slice.Ports, d.name) < 0 &&
		!slices.ContainsFunc(slice.Ports, func(p kubeapi.Port) bool { return index(svc.Spec.Ports, p.Name) < 0 })
}

// among returns the ports of an instance, with the default first. Only an instance's single port may lack a name. If the
// default is missing, the first by name stands in, because slices follow their Service with a delay.
func (d defaultPort) among(ports []kubeapi.Port) (out []catalog.ServicePort) {
	for _, p := range ports {
		if p.Port >= 1 && p.Port <= math.MaxUint16 {
			out = append(out, catalog.ServicePort{Name: p.Name, Port: p.Port})
		}
	}
	slices.SortFunc(out, func(a, b catalog.ServicePort) int { return strings.Compare(a.Name, b.Name) })
	at := slices.IndexFunc(out, func(p catalog.ServicePort) bool { return p.Port == d.number || d.number == 0 && p.Name == d.name })
	if at < 0 && d.number != 0 {
		out = slices.DeleteFunc(out, func(p catalog.ServicePort) bool { return p.Name == "default" })
		at, out = len(out), append(out, catalog.ServicePort{Name: "default", Port: d.number})
	}
	if len(out) == 0 {
		return nil
	}
	at = max(at, 0)
	first := out[at]
	first.Default = true
	others := slices.DeleteFunc(slices.Delete(out, at, at+1), func(p catalog.ServicePort) bool { return p.Name == "" })
	return append([]catalog.ServicePort{first}, others[:min(len(others), maxPorts-1)]...)
}
