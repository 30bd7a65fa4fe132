package docker

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

// A label can hold a service definition, as a file does. But whoever builds an image can give it labels, so the
// definition may describe only the container itself. It must not make the agent read a file, run a program, use a token,
// or send probes or callers to another address. The keys are listed one by one, so that a new key is refused until
// somebody has thought about that.

// definitionLabel is the name of that label. With a dot and a port's number after it, it applies to that port alone. It
// does not start with SERVICE_, because a release that does not know it would then publish it as meta.
const definitionLabel = "muster.service"

var (
	serviceKeys = []string{
		"id", "name", "tags", "meta", "address", "port", "weights", "dns", "guard", "locality", "enable_tag_override",
		"check", "checks",
	}
	checkKeys = []string{
		"name", "notes", "status", "http", "tcp", "udp", "grpc", "ttl",
		"method", "header", "body", "disable_redirects", "expect_status", "expect_body", "http2",
		"tcp_use_tls", "send", "expect", "grpc_use_tls", "tls_server_name", "tls_skip_verify", "hold",
		"interval", "timeout", "output_max_size", "success_before_passing", "failures_before_warning",
		"failures_before_critical", "flap_limit", "flap_window", "deregister_critical_service_after",
	}
)

// maxDefinedChecks bounds the probes that one label can cause.
const maxDefinedChecks = 8

// definition is what such a label says.
type definition struct {
	catalog.ServiceDefinition
	label string
	err   error // why it cannot be used
}

// portOfDefinition returns the port in the name of such a label, which is empty for all ports.
func portOfDefinition(label string) (port string, is bool) {
	rest, is := strings.CutPrefix(label, definitionLabel)
	if !is || rest == "" {
		return "", is
	}

	port, is = strings.CutPrefix(rest, ".")
	_, err := strconv.ParseUint(port, 10, 16)
	return port, is && err == nil
}

// definitions returns the definitions in a container's labels, by their ports. No variable holds one.
func (c *Container) definitions() map[string]*definition {
	all := map[string]*definition{}
	for label, text := range c.Config.Labels {
		if port, is := portOfDefinition(label); is {
			all[port] = readDefinition(label, text)
		}
	}
	return all
}

func readDefinition(label, text string) *definition {
	d := &definition{label: label}
	problems := decode.Decode(label, []byte(text), &d.ServiceDefinition, decode.Options{File: true, MaxBytes: maxText})
	if d.Check != nil {
		d.Checks = slices.Insert(d.Checks, 0, *d.Check)
		d.Check = nil
	}

	refused := otherKeys(&d.ServiceDefinition, serviceKeys)
	for n := range d.Checks {
		for _, key := range otherKeys(&d.Checks[n], checkKeys) {
			refused = append(refused, "a check's "+key)
		}
	}

	switch {
	case len(problems) > 0:
		d.err = problems[0]
	case len(refused) > 0:
		d.err = fmt.Errorf("%s: a label may not set %s. Remove that, or register the service in a file", label, strings.Join(refused, ", "))
	case len(d.Checks) > maxDefinedChecks:
		d.err = fmt.Errorf("%s: it has %d checks, the limit is %d", label, len(d.Checks), maxDefinedChecks)
	}
	return d
}

// otherKeys returns the keys that are set in a decoded struct, and are not allowed.
func otherKeys(decoded any, allowed []string) (keys []string) {
	for field, value := range reflect.ValueOf(decoded).Elem().Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("key"), ",")
		if !value.IsZero() && !slices.Contains(allowed, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// settings returns the parts of a definition that decide whether a port is registered, and under which name. They follow
// the rules of SERVICE_NAME and SERVICE_ID.
func (d *definition) settings(port string) (out settings) {
	for key, value := range map[string]string{"name": d.Name, "id": d.ID} {
		if value != "" {
			out = append(out, setting{name: d.label, port: port, key: key, value: value})
		}
	}
	return out
}

// definitionAt returns the definition for a port, or nil. One for that port replaces the one for all.
func (c *candidate) definitionAt(p port) *definition {
	return cmp.Or(c.definitions[strconv.Itoa(p.containerPort)], c.definitions[""])
}

// define adds a definition's settings and checks to the service at a port.
func (r *Rules) define(s *Service, d *definition, c *candidate, p port) error {
	if d.err != nil {
		return d.err
	}
	if d.Address != "" && d.Address != r.addressOf(p) {
		return fmt.Errorf("%s: address: %.64q is not the container's. Remove the key", d.label, d.Address)
	}
	if d.Port != 0 && d.Port != p.containerPort && d.Port != p.servicePort {
		return fmt.Errorf("%s: port: %d is another port. To describe only that one, call the label %s.%[2]d", d.label, d.Port, definitionLabel)
	}

	if d.Tags != nil {
		s.Tags = slices.Clone(d.Tags)
	}
	s.Weights = d.Weights
	s.DNS = d.DNS
	s.Guard = d.Guard
	s.Locality = d.Locality
	s.EnableTagOverride = d.EnableTagOverride

	for _, check := range d.Checks {
		if err := r.aim(&check, c, p); err != nil {
			return fmt.Errorf("%s: %w", d.label, err)
		}
		s.Checks = append(s.Checks, check)
	}
	return nil
}

// aim gives a check the address and port at which the agent reaches the container. The label names the port as the
// container knows it, with localhost or without a host, because its author cannot know where the container will run.
func (r *Rules) aim(check *catalog.CheckDefinition, c *candidate, p port) error {
	var problems []error
	translate := func(target string) string {
		at, err := r.ownTarget(target, c, p)
		problems = append(problems, err)
		return at
	}

	if check.HTTP != "" {
		check.DisableRedirects = true // or the container could send the request, with its body, to any port of the host
	}
	if check.HTTP != "" && !check.HasOnlyPath() {
		u, err := url.Parse(check.HTTP)
		if err != nil {
			return errors.New(`http: write a path such as "/health", or a URL such as "https://localhost:8443/health"`)
		}
		u.Host = translate(net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultPorts[u.Scheme])))
		check.HTTP = u.String()
	}
	if check.TCP != "" {
		check.TCP = translate(check.TCP)
	}
	if check.UDP != "" {
		check.UDP = translate(check.UDP)
	}
	if check.GRPC != "" {
		target, service, hasService := strings.Cut(check.GRPC, "/")
		check.GRPC = translate(target)
		if hasService {
			check.GRPC += "/" + service
		}
	}
	return errors.Join(problems...)
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// ownTarget returns where the agent reaches the port of a container that a target names. It prefers the port of the
// service, whose number may exist for both TCP and UDP.
func (r *Rules) ownTarget(target string, c *candidate, own port) (string, error) {
	host, number, _ := net.SplitHostPort(target) // without a port, nothing matches below
	for _, p := range slices.Concat([]port{own}, c.ports) {
		isOwnHost := slices.Contains([]string{"", "localhost", "127.0.0.1", "::1"}, host)
		if isOwnHost && number == strconv.Itoa(p.containerPort) && p.unreachable == nil {
			return net.JoinHostPort(r.addressOf(p), strconv.Itoa(p.servicePort)), nil
		}
	}
	return "", fmt.Errorf(`a check may probe only a port that this container publishes, and not %.64q. Write "localhost:%d"`,
		target, own.containerPort)
}
