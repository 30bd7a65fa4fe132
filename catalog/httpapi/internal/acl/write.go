package acl

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/httpapi/internal/endpoint"
)

// aclDraft returns the change that a request asks for.
type aclDraft func(r *endpoint.Request, t acl.Tables, who acl.Caller) (acl.Change, error)

// draftNew drafts a new row of the body.
func draftNew[T any](create func(acl.Tables, T, acl.Fresh) (acl.Change, error)) aclDraft {
	return func(r *endpoint.Request, t acl.Tables, _ acl.Caller) (acl.Change, error) {
		var in T
		if err := decodeACL(r, &in); err != nil {
			return acl.Change{}, err
		}
		return create(t, in, newRow())
	}
}

// draftUpdate drafts an update: the body replaces the row that the path names. If the body has an ID, it must be the same.
func draftUpdate[T any](param, field string, id func(*T) *string, update func(acl.Tables, T) (acl.Change, error)) aclDraft {
	return func(r *endpoint.Request, t acl.Tables, _ acl.Caller) (acl.Change, error) {
		path, err := r.PathName(param)
		if err != nil {
			return acl.Change{}, err
		}
		var in T
		if err := decodeACL(r, &in); err != nil {
			return acl.Change{}, err
		}
		at := id(&in)
		if *at != "" && *at != path {
			return acl.Change{}, catalog.Errorf(catalog.Invalid, "%s: %.40q is not the %.40q of the path", field, *at, path)
		}
		*at = path
		return update(t, in)
	}
}

// draftDelete drafts the end of the row that the path names.
func draftDelete(param string, del func(t acl.Tables, id string, by acl.Caller) (acl.Change, error)) aclDraft {
	return func(r *endpoint.Request, t acl.Tables, who acl.Caller) (acl.Change, error) {
		id, err := r.PathName(param)
		if err != nil {
			return acl.Change{}, err
		}
		return del(t, id, who)
	}
}

var (
	updateToken = draftUpdate("accessor", "AccessorID", func(t *acl.Token) *string { return &t.AccessorID },
		func(t acl.Tables, in acl.Token) (acl.Change, error) { return t.UpdateToken(in, time.Now()) })
	updatePolicy = draftUpdate("id", "ID", func(p *acl.Policy) *string { return &p.ID }, acl.Tables.UpdatePolicy)
	updateRole   = draftUpdate("id", "ID", func(r *acl.Role) *string { return &r.ID }, acl.Tables.UpdateRole)

	deleteToken = draftDelete("accessor", func(t acl.Tables, id string, by acl.Caller) (acl.Change, error) {
		return t.DeleteToken(id, by.AccessorID)
	})
	deletePolicy = draftDelete("id", func(t acl.Tables, id string, _ acl.Caller) (acl.Change, error) { return t.DeletePolicy(id) })
	deleteRole   = draftDelete("id", func(t acl.Tables, id string, _ acl.Caller) (acl.Change, error) { return t.DeleteRole(id) })
)

// cloneToken drafts a token like the one that the path names. Clients send a whole token, of which the description alone counts.
func cloneToken(r *endpoint.Request, t acl.Tables, _ acl.Caller) (acl.Change, error) {
	accessor, err := r.PathName("accessor")
	if err != nil {
		return acl.Change{}, err
	}
	var in acl.Token
	if len(r.Body) > 0 {
		if err := acl.DecodeBody(r.Body, &in); err != nil {
			return acl.Change{}, err
		}
	}
	return t.CloneToken(accessor, in.Description, newRow())
}

var errBootstrapAbroad = catalog.Errorf(catalog.Denied, "Permission denied: a bootstrap is not forwarded to another datacenter; send it to an agent there")

// bootstrapACL makes the first management token for whoever asks first, at the leader.
func (h *handlers) bootstrapACL(r *endpoint.Request) (endpoint.Response, error) {
	// Servers of earlier releases do forward it, so the receiver checks, too.
	if !r.IsLocalDatacenter(r.Query.Get("dc")) || r.FromRemoteDatacenter() {
		return endpoint.Response{}, errBootstrapAbroad
	}
	if a, passed, err := r.Forward(endpoint.OnLeader, ""); passed || err != nil {
		return a, err
	}
	var in struct{ BootstrapSecret string }
	if len(r.Body) > 0 {
		if err := r.Decode(&in); err != nil {
			return endpoint.Response{}, err
		}
	}
	snap, err := h.currentACL(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	reset, allowed := h.resetIndex()
	if cfg := h.ACL.Config(); cfg.Secondary(h.Datacenter) && snap.ACL().Bootstrapped() == 0 && !allowed {
		// Consul refuses it there, so whoever brings Consul's files does not expect an open bootstrap.
		return endpoint.Response{}, catalog.Errorf(catalog.Denied, "Permission denied: primary_datacenter is %q, and its tokens are not replicated. "+
			"To bootstrap this datacenter, write 0 into acl-bootstrap-reset in the leader's data directory, or set acl.tokens.initial_management", cfg.PrimaryDatacenter)
	}
	c, err := snap.ACL().BootstrapToken(in.BootstrapSecret, reset, newRow())
	if err == nil {
		snap, err = h.changeACL(r, c)
	}
	if err != nil {
		return endpoint.Response{}, endpoint.ACLError(err)
	}
	if err := os.Remove(h.ACL.ResetFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.Log.Warn("the file that allows a bootstrap cannot be removed; it has no effect any more", "file", h.ACL.ResetFile, "error", err)
	}
	h.Log.Info("ACLs were bootstrapped", "accessor", c.SetToken.AccessorID, "from", r.RemoteAddr)
	t, _ := snap.ACL().Token(c.SetToken.AccessorID)
	return endpoint.JSON(struct {
		ID string // the secret, for clients of old
		acl.Token
	}{c.SetToken.SecretID, t}), nil
}

// resetIndex returns what the operator has written to allow one more bootstrap. It is not ok if there is nothing of use. The refusal that
// follows names the right index.
func (h *handlers) resetIndex() (index uint64, ok bool) {
	text, err := os.ReadFile(h.ACL.ResetFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false
	}
	if err == nil {
		index, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	}
	if err != nil {
		h.Log.Warn("the file that allows a bootstrap is of no use, write the reset index into it", "file", h.ACL.ResetFile, "error", err)
	}
	return index, err == nil
}

// setAgentToken replaces a token that this agent itself uses.
func (h *handlers) setAgentToken(r *endpoint.Request) (endpoint.Response, error) {
	var in struct{ Token string }
	if err := r.Decode(&in); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, endpoint.ACLError(h.ACL.SetToken(r.Args["kind"], in.Token))
}
