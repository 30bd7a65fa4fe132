package docker

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"muster/catalog"
)

// Rules derive services from containers.
type Rules struct {
	Host    string // the prefix of service IDs
	Address string // the host's address, for checks
	Source  string // the engine's name, for service meta
	// Internal registers exposed ports at the container's address, instead of published ports.
	Internal bool
	// Explicit skips containers that do not name a service in a label or environment variable.
	Explicit bool
	// Names lists the allowed service names, as [path.Match] patterns. Empty allows all.
	Names []string
}

// reservedKeys are not copied into service meta. MetaCopy would mark the service as a copy, which the Consul sync
// removes.
var reservedKeys = map[string]bool{"name": true, "id": true, "tags": true, "ignore": true, catalog.MetaCopy: true}

// Service is a service of a container, with the result of the container's health check.
type Service struct {
	catalog.ServiceDefinition
	Container string // ID
	Health    *CheckResult
}

// Services returns the services of all running containers, sorted by ID, and the problems found in their labels.
func (r *Rules) Services(all map[string]*Container) ([]Service, []error) {
	var out []Service
	var problems []error
	var running []*Container
	ports := map[string][]port{}
	taken := map[string]string{} // container name by service ID; default IDs are reserved first
	for _, c := range all {
		if !c.serves() {
			continue
		}
		running, ports[c.ID] = append(running, c), c.ports(r.Internal, all)
		if n := len(ports[c.ID]); n > maxPorts {
			problems = append(problems, fmt.Errorf("container %s has %d ports: only those that a label names, such as SERVICE_%d_NAME, are services", c.name(), n, ports[c.ID][0].containerPort))
			ports[c.ID] = slices.DeleteFunc(ports[c.ID], func(p port) bool { return !labelsFor(c, strconv.Itoa(p.containerPort)).portSpecific["name"] })
		}
		for _, p := range ports[c.ID] {
			taken[r.id(c, p)] = c.name()
		}
	}
	slices.SortFunc(running, func(a, b *Container) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	for _, c := range running {
		for _, p := range ports[c.ID] {
			s, err := r.service(c, p, len(ports[c.ID]) > 1, taken)
			if err != nil {
				problems = append(problems, fmt.Errorf("container %s, port %d: %w", c.name(), p.containerPort, err))
			}
			if s != nil {
				taken[s.ID] = c.name()
				out = append(out, *s)
			}
		}
	}
	slices.SortFunc(out, func(a, b Service) int { return cmp.Compare(a.ID, b.ID) })
	return out, problems
}

// service returns the service at a port, or nil. The error describes ignored labels, or why the service was rejected.
func (r *Rules) service(c *Container, p port, several bool, taken map[string]string) (*Service, error) {
	w := labelsFor(c, strconv.Itoa(p.containerPort))
	if w.flag("ignore") {
		return nil, nil
	}
	name := w.values["name"]
	if name == "" {
		if r.Explicit {
			return nil, nil
		}
		name = c.baseName()
	}
	if several && !w.portSpecific["name"] {
		name += "-" + strconv.Itoa(p.containerPort)
	}
	if !r.allows(name) {
		return nil, fmt.Errorf("it is not registered: %q is not in containers.names", name)
	}
	if catalog.EqualFold(name, catalog.ServersService) {
		return nil, fmt.Errorf("it is not registered: %q is the service of the cluster's own servers", name)
	}
	id, problem := r.id(c, p), error(nil)
	if label := w.values["id"]; label != "" && label != id {
		if owner, is := taken[label]; is {
			problem = fmt.Errorf("the ID %q is taken by %s; it gets %q", label, owner, id)
		} else {
			id = label
		}
	}
	s := &Service{Container: c.ID, ServiceDefinition: catalog.ServiceDefinition{
		ID: id, Name: name, Tags: splitTags(w.values["tags"]),
		Address: p.address, Port: p.servicePort, Meta: map[string]string{},
	}}
	for key, value := range w.values {
		if !reservedKeys[key] && !strings.HasPrefix(key, "check_") {
			s.Meta[key] = value
		}
	}
	s.Meta[catalog.MetaSource] = r.Source
	check, err := r.check(w, p)
	err = errors.Join(problem, err)
	if check != nil {
		check.ID = "service:" + s.ID
		check.Name = "Service '" + s.Name + "' check"
		s.Checks = append(s.Checks, *check)
	}
	if s.Health = c.State.Health.result(w); s.Health != nil {
		s.Health.CheckID = "container:" + s.ID
		s.Checks = append(s.Checks, catalog.CheckDefinition{
			ID: s.Health.CheckID, Name: "Health check of the container " + c.name(), Told: true, Status: s.Health.Status,
		})
	}
	if problem := cmp.Or(s.Validate().Err(), s.validateText()); problem != nil {
		return nil, errors.Join(err, fmt.Errorf("it is not registered: %w", problem))
	}
	return s, err
}

// id returns the default service ID.
func (r *Rules) id(c *Container, p port) string {
	id := fmt.Sprintf("%s:%s:%d", r.Host, c.name(), p.containerPort)
	if p.udp {
		id += ":udp"
	}
	return id
}

func (r *Rules) allows(name string) bool {
	return len(r.Names) == 0 || slices.ContainsFunc(r.Names, func(pattern string) bool {
		is, err := path.Match(strings.ToLower(pattern), strings.ToLower(name))
		return err == nil && is
	})
}

// baseName returns the last element of the image name, without tag and digest. If the image was given by ID, it returns
// the container's name.
func (c *Container) baseName() string {
	image, _, _ := strings.Cut(c.Config.Image, "@")
	name, _, _ := strings.Cut(path.Base(image), ":")
	if name == "" || name == "." || name == "sha256" || len(name) == 64 {
		return c.name()
	}
	return name
}

// These limits exist because anyone who can start a container controls its labels, and every agent stores the result.
const (
	maxPorts = 100      // above this, only ports with their own name label become services
	maxText  = 16 << 10 // bytes of a service's tags and meta
)

// validateText rejects tags and meta that are too long, or that contain control characters, which would corrupt logs
// and terminals.
func (s *Service) validateText() error {
	size := 0
	for _, tag := range s.Tags {
		if size += len(tag); strings.ContainsFunc(tag, unicode.IsControl) {
			return fmt.Errorf("the tag %.64q contains a control character", tag)
		}
	}
	for key, value := range s.Meta {
		if size += len(key) + len(value); strings.ContainsFunc(key+value, unicode.IsControl) {
			return errors.New("a label or variable SERVICE_… contains a control character")
		}
	}
	if size > maxText {
		return fmt.Errorf("its tags and meta have %d bytes, the limit is %d", size, maxText)
	}
	return nil
}
