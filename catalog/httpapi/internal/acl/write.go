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

// changeFunc returns the change that a request asks for.
type changeFunc func(r *endpoint.Request, t acl.Tables, caller acl.Caller) (acl.Change, error)

// createRow creates a row from the body.
func createRow[T any](create func(acl.Tables, T, acl.Fresh) (acl.Change, error)) changeFunc {
	return func(r *endpoint.Request, t acl.Tables, _ acl.Caller) (acl.Change, error) {
		var in T
		if err := decodeBody(r, &in); err != nil {
			return acl.Change{}, err
		}
		return create(t, in, freshValues(r))
	}
}

// updateRow replaces the row that the path names by the body. If the body has an ID, it must match the path. hash returns
// the hash of the stored row.
func updateRow[T any](
	param, field string, id func(*T) *string, update func(acl.Tables, T) (acl.Change, error), hash func(acl.Tables, string) []byte,
) changeFunc {
	return func(r *endpoint.Request, t acl.Tables, _ acl.Caller) (acl.Change, error) {
		var in T
		if err := decodeBody(r, &in); err != nil {
			return acl.Change{}, err
		}
		if _, err := idFromPath(r, param, field, id(&in)); err != nil {
			return acl.Change{}, err
		}

		if err := requireHash(r, hash(t, *id(&in))); err != nil {
			return acl.Change{}, err
		}
		return update(t, in)
	}
}

func hashOfToken(t acl.Tables, accessor string) []byte {
	token, _ := t.Token(accessor)
	return token.Hash
}

func hashOfPolicy(t acl.Tables, id string) []byte {
	policy, _ := t.Policy(id)
	return policy.Hash
}

func hashOfRole(t acl.Tables, id string) []byte {
	role, _ := t.Role(id)
	return role.Hash
}

// idFromPath sets a field of the body to a path parameter, if the route has that. It fails if the two differ.
func idFromPath(r *endpoint.Request, param, field string, id *string) (inPath bool, err error) {
	if _, inPath = r.Args[param]; !inPath {
		return false, nil
	}
	path, err := r.PathName(param)
	if err == nil && *id != "" && *id != path {
		err = catalog.Errorf(catalog.Invalid, "%s: %.40q is not the %.40q of the path", field, *id, path)
	}
	*id = path
	return true, err
}

// deleteRow deletes the row that the path names.
func deleteRow(param string, del func(t acl.Tables, id string, by acl.Caller) (acl.Change, error)) changeFunc {
	return func(r *endpoint.Request, t acl.Tables, caller acl.Caller) (acl.Change, error) {
		id, err := r.PathName(param)
		if err != nil {
			return acl.Change{}, err
		}
		return del(t, id, caller)
	}
}

var (
	updateToken = updateRow("accessor", "AccessorID", func(t *acl.Token) *string { return &t.AccessorID },
		func(t acl.Tables, in acl.Token) (acl.Change, error) { return t.UpdateToken(in, time.Now()) }, hashOfToken)
	updatePolicy = updateRow("id", "ID", func(p *acl.Policy) *string { return &p.ID }, acl.Tables.UpdatePolicy, hashOfPolicy)
	updateRole   = updateRow("id", "ID", func(r *acl.Role) *string { return &r.ID }, acl.Tables.UpdateRole, hashOfRole)

	deleteToken = deleteRow("accessor", func(t acl.Tables, id string, by acl.Caller) (acl.Change, error) {
		return t.DeleteToken(id, by.AccessorID)
	})
	deletePolicy = deleteRow("id", func(t acl.Tables, id string, _ acl.Caller) (acl.Change, error) { return t.DeletePolicy(id) })
	deleteRole   = deleteRow("id", func(t acl.Tables, id string, _ acl.Caller) (acl.Change, error) { return t.DeleteRole(id) })
)

// cloneToken copies the token that the path names. Clients send a whole token, but only its description is used.
func cloneToken(r *endpoint.Request, t acl.Tables, _ acl.Caller) (acl.Change, error) {
	accessor, err := r.PathName("accessor")
	if err != nil {
		return acl.Change{}, err
	}
	var in acl.Token
	if r.HasJSON() {
		if err := decodeBody(r, &in); err != nil {
			return acl.Change{}, err
		}
	}
	return t.CloneToken(accessor, in.Description, freshValues(r))
}

var errRemoteBootstrap = catalog.Errorf(catalog.Denied, "Permission denied: a bootstrap is not forwarded to another datacenter; send it to an agent there")

// bootstrap creates the first management token, on the leader, for whoever asks first.
func (h *handlers) bootstrap(r *endpoint.Request) (endpoint.Response, error) {
	// The receiver checks too, because it cannot rely on the agents of another datacenter.
	if !r.IsLocalDatacenter(r.Query.Get("dc")) || r.FromRemoteDatacenter() {
		return endpoint.Response{}, errRemoteBootstrap
	}
	if res, forwarded, err := r.Forward(endpoint.OnLeader, ""); forwarded || err != nil {
		return res, err
	}
	var in struct{ BootstrapSecret string }
	if r.HasJSON() {
		if err := r.Decode(&in); err != nil {
			return endpoint.Response{}, err
		}
	}
	snap, err := r.FreshSnapshot()
	if err != nil {
		return endpoint.Response{}, err
	}
	reset, allowed := h.resetIndex()
	if err := h.checkBootstrap(snap); err != nil && !allowed {
		return endpoint.Response{}, err
	}
	c, err := snap.ACL().BootstrapToken(in.BootstrapSecret, reset, freshValues(r))
	if err != nil {
		return endpoint.Response{}, endpoint.ACLError(err)
	}
	after, err := h.commit(r, snap, c)
	if err != nil {
		return endpoint.Response{}, endpoint.ACLError(err)
	}
	if err := os.Remove(h.ACL.ResetFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.Log.Warn("cannot remove the ACL bootstrap reset file; it has no further effect", "file", h.ACL.ResetFile, "error", err)
	}
	h.Log.Info("ACLs were bootstrapped", "accessor", c.SetToken.AccessorID, "from", r.RemoteAddr)
	t, _ := after.tables.Token(c.SetToken.AccessorID)
	return endpoint.JSON(struct {
		ID string // the secret, for old clients
		acl.Token
	}{c.SetToken.SecretID, t}), nil
}

// resetIndex reads the index that an operator wrote to allow one more bootstrap. ok is false if the file is missing or
// invalid. The refusal that follows names the right index.
func (h *handlers) resetIndex() (index uint64, ok bool) {
	text, err := os.ReadFile(h.ACL.ResetFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false
	}
	if err == nil {
		index, err = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	}
	if err != nil {
		h.Log.Warn("the ACL bootstrap reset file is invalid; write the reset index into it", "file", h.ACL.ResetFile, "error", err)
	}
	return index, err == nil
}

// setAgentToken replaces one of this agent's own tokens.
func (h *handlers) setAgentToken(r *endpoint.Request) (endpoint.Response, error) {
	var in struct{ Token string }
	if err := r.Decode(&in); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{}, endpoint.ACLError(h.ACL.SetToken(r.Args["kind"], in.Token))
}
