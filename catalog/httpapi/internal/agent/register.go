package agent

import (
	"cmp"
	"fmt"
	"net"
	"reflect"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/httpapi/internal/registration"
	"muster/catalog/pkg/decode"
)

// agentRegisterService registers an instance and its checks with this agent.
// With ?replace-existing-checks its checks are then those of the body and no others.
func (h *handlers) agentRegisterService(r *endpoint.Request) (endpoint.Response, error) {
	replace, err := r.Flag("replace-existing-checks")
	if err != nil {
		return endpoint.Response{}, err
	}
	var body struct {
		catalog.ServiceDefinition
		registration.MeshFields
	}
	foreign := foreignChecks{}
	if err := r.DecodeWith(&body, foreign.key); err != nil {
		return endpoint.Response{}, err
	}
	def := body.ServiceDefinition
	if def.Mesh = body.MeshFields.Mesh(); def.Mesh != nil {
		h.meshWarning.Do(func() {
			h.Log.Warn("a service has settings for Consul's service mesh; muster stores them without effect", "service", def.Name)
		})
	}
	if def.Check != nil {
		foreign.mark("check", def.Check)
		if reflect.ValueOf(*def.Check).IsZero() { // "Check": {} means none
			def.Check = nil
		}
	}
	for i := range def.Checks {
		foreign.mark(fmt.Sprintf("checks[%d]", i), &def.Checks[i])
	}
	if err := h.registersService(r, def); err != nil {
		return endpoint.Response{}, err
	}
	def.Token = h.broughtToken(r)
	if def.Check != nil {
		def.Check.Token = ""
	}
	for i := range def.Checks {
		def.Checks[i].Token = ""
	}
	id := cmp.Or(def.ID, def.Name)
	mistyped := registration.NewlyMistyped(r.UnfilteredSnapshot(), h.Node, id, def.Address)
	if err := h.Registrations.Register(def, replace); err != nil {
		return endpoint.Response{}, err
	}
	if mistyped {
		registration.WarnMistyped(h.Log, id, def.Address)
	}
	return endpoint.Response{}, nil
}

// agentRegisterCheck registers a check of the node, or of an instance registered with this agent.
func (h *handlers) agentRegisterCheck(r *endpoint.Request) (endpoint.Response, error) {
	var def catalog.CheckDefinition
	foreign := foreignChecks{}
	if err := r.DecodeWith(&def, foreign.key); err != nil {
		return endpoint.Response{}, err
	}
	foreign.mark("", &def)
	if err := h.registersCheck(r, def); err != nil {
		return endpoint.Response{}, err
	}
	def.Token = h.broughtToken(r)
	return endpoint.Response{}, h.Registrations.RegisterCheck(def)
}

func (h *handlers) agentDeregisterService(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := h.changesInstance(r, id); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, h.Registrations.Deregister(id)
}

func (h *handlers) agentDeregisterCheck(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := h.changesCheck(r, id); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, h.Registrations.DeregisterCheck(id)
}

// foreignCheckKeys are keys that make a check one of a kind that muster has not got, by their folded name.
var foreignCheckKeys = map[string]*catalog.ForeignCheck{
	"dockercontainerid": {Type: "docker", Why: "muster runs no checks in containers"},
	"h2ping":            {Type: "h2ping", Why: "muster has no h2ping checks: use http with http2, or grpc"},
}

// foreignChecks collects checks that this agent cannot run from the keys that a decoder does not know. They are by where
// they stand: "" or "check" or "checks[1]".
type foreignChecks map[string]*catalog.ForeignCheck

// key judges the keys of a registration with this agent.
func (f foreignChecks) key(key decode.ForeignKey) (refusal string, known bool) {
	parent, name := "", key.Path
	if i := strings.LastIndexByte(key.Path, '.'); i >= 0 {
		parent, name = key.Path[:i], key.Path[i+1:]
	}
	if kind := foreignCheckKeys[name]; kind != nil && (parent == "" || parent == "check" || parent == "checks") {
		if !key.Idle {
			at, _, _ := strings.Cut(key.Text, ".")
			if parent == "" {
				at = ""
			}
			f[at] = kind
		}
		return "", true
	}
	if parent != "" {
		return "", false
	}
	return endpoint.RejectScopeKeys(key)
}

// mark gives a check what was found out about it. Programs are registered with what Consul would run; such a check
// is critical here, and its output says why.
func (f foreignChecks) mark(at string, c *catalog.CheckDefinition) {
	c.Foreign = f[at]
	if c.TCP != "" {
		if _, _, err := net.SplitHostPort(c.TCP); err != nil {
			c.Foreign = &catalog.ForeignCheck{Type: "tcp", Why: "tcp names no port: " + c.TCP}
		}
	}
}

// The three short forms of a heartbeat; ?note becomes the output.

func (h *handlers) agentCheckPass(r *endpoint.Request) (endpoint.Response, error) {
	return h.heartbeat(r, catalog.Passing)
}

func (h *handlers) agentCheckWarn(r *endpoint.Request) (endpoint.Response, error) {
	return h.heartbeat(r, catalog.Warning)
}

func (h *handlers) agentCheckFail(r *endpoint.Request) (endpoint.Response, error) {
	return h.heartbeat(r, catalog.Critical)
}

func (h *handlers) heartbeat(r *endpoint.Request, status catalog.Status) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := h.changesCheck(r, id); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, h.Registrations.UpdateTTL(id, status, r.Query.Get("note"))
}

// agentCheckUpdate is a heartbeat that says it all in its body.
func (h *handlers) agentCheckUpdate(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := h.changesCheck(r, id); err != nil {
		return endpoint.Response{}, err
	}
	var body struct {
		Status catalog.Status
		Output string
	}
	if err := r.Decode(&body); err != nil {
		return endpoint.Response{}, err
	}
	if !body.Status.Valid() {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Status: %.40q is not one of passing, warning, critical", string(body.Status))
	}
	return endpoint.Response{}, h.Registrations.UpdateTTL(id, body.Status, body.Output)
}

func (h *handlers) agentNodeMaintenance(r *endpoint.Request) (endpoint.Response, error) {
	return h.setMaintenance(r, "")
}

func (h *handlers) agentServiceMaintenance(r *endpoint.Request) (endpoint.Response, error) {
	id, err := r.PathName("id")
	if err != nil {
		return endpoint.Response{}, err
	}
	if err := h.changesInstance(r, id); err != nil {
		return endpoint.Response{}, err
	}
	return h.setMaintenance(r, id)
}

// maxMaintenance is the longest time after which maintenance ends by itself.
const maxMaintenance = 365 * 24 * time.Hour

// setMaintenance reads ?enable, which must be there, ?reason and, how long it is to last, ?expires.
func (h *handlers) setMaintenance(r *endpoint.Request, serviceID string) (endpoint.Response, error) {
	if r.Query.Get("enable") == "" {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "enable: set enable=true or enable=false")
	}
	on, err := r.Flag("enable")
	if err != nil {
		return endpoint.Response{}, err
	}
	var lasts time.Duration
	if text := r.Query.Get("expires"); text != "" {
		lasts, err = time.ParseDuration(text)
		switch {
		case err != nil:
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "expires: invalid duration %.40q, write it as 10m", text)
		case lasts < time.Second || lasts > maxMaintenance:
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "expires: %v is outside %v..%v", lasts, time.Second, maxMaintenance)
		case !on:
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "expires: goes with enable=true only")
		}
	}
	return endpoint.Response{}, h.Registrations.SetMaintenance(serviceID, on, r.Query.Get("reason"), lasts)
}

// agentDrain takes the node, or ?service, out of answers for good or until the agent restarts.
func (h *handlers) agentDrain(r *endpoint.Request) (endpoint.Response, error) {
	service := r.Query.Get("service")
	if err := h.changesInstance(r, service); err != nil {
		return endpoint.Response{}, err
	}
	wait, err := h.Registrations.Drain(service, r.Query.Get("reason"))
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.JSON(api.Drained{Wait: wait.String()}), nil
}

// What is registered with this agent is judged by its own list, which is ahead of the catalog.

// readsInstance returns why the caller may not read an instance of this agent, or nil.
func readsInstance(r *endpoint.Request, i *catalog.Instance) error {
	return r.Check(acl.Service, acl.Read, i.Name)
}

// onCheck is the same for a check, and for any level.
func onCheck(r *endpoint.Request, level acl.Level, c *catalog.Check) error {
	if c.ServiceID == "" {
		return r.Check(acl.Node, level, c.Node)
	}
	return r.Check(acl.Service, level, c.ServiceName)
}

func readsCheck(r *endpoint.Request, c *catalog.Check) error { return onCheck(r, acl.Read, c) }

// changesInstance returns why the caller may not change an instance of this agent, or with an empty id its node. One that is not there needs
// no permission: clients remove things twice, and expect 404.
func (h *handlers) changesInstance(r *endpoint.Request, id string) error {
	if r.Caller().Authorizer == nil {
		return nil
	}
	if id == "" {
		return r.Authorize(acl.Node, acl.Write, h.Node)
	}
	if i := h.registered(id); i != nil {
		return r.Authorize(acl.Service, acl.Write, i.Name)
	}
	return nil
}

// changesCheck is changesInstance for a check.
func (h *handlers) changesCheck(r *endpoint.Request, id string) error {
	if r.Caller().Authorizer == nil {
		return nil
	}
	if c := h.registeredCheck(id); c != nil {
		return r.Enforce(onCheck(r, acl.Write, c))
	}
	return nil
}

// registersService returns why the caller may not register a service. It takes permission on its name, on that of the instance which has the
// id so far, and on the owners of all checks that it replaces.
func (h *handlers) registersService(r *endpoint.Request, def catalog.ServiceDefinition) error {
	if r.Caller().Authorizer == nil {
		return nil
	}
	def = def.Normalize()
	if err := r.Authorize(acl.Service, acl.Write, def.Name); err != nil {
		return err
	}
	if err := h.changesInstance(r, def.ID); err != nil {
		return err
	}
	for i := range def.Checks {
		if err := h.changesCheck(r, def.Checks[i].ID); err != nil {
			return err
		}
	}
	return nil
}

// broughtToken returns the token that the agent registers something with in the catalog: that of the request, whatever the body
// says. Empty: the agent's own, which may change.
func (h *handlers) broughtToken(r *endpoint.Request) acl.Secret {
	if !r.Enforced() || r.Secret() == string(h.ACL.Config().Tokens.Default) {
		return ""
	}
	return acl.Secret(r.Secret())
}

// registersCheck returns why the caller may not register a check. It takes permission on the owner that it is to have, and on the one that it has.
func (h *handlers) registersCheck(r *endpoint.Request, def catalog.CheckDefinition) error {
	if err := h.changesInstance(r, def.ServiceID); err != nil {
		return err
	}
	return h.changesCheck(r, def.Normalize().ID)
}

// registeredCheck returns the check with an id, or nil.
func (h *handlers) registeredCheck(id string) *catalog.Check {
	for _, c := range h.Registrations.Checks() {
		if c.ID == id {
			return c
		}
	}
	return nil
}

func readableInstances(r *endpoint.Request, all []*catalog.Instance) []*catalog.Instance {
	return endpoint.Readable(r, all, func(i *catalog.Instance) error { return readsInstance(r, i) })
}

func readableChecks(r *endpoint.Request, all []*catalog.Check) []*catalog.Check {
	return endpoint.Readable(r, all, func(c *catalog.Check) error { return readsCheck(r, c) })
}
