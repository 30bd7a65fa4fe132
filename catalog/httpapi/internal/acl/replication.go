package acl

import (
	"cmp"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// replicationStatus reports the state of the copies. Only the leader of a secondary datacenter has any.
func (h *handlers) replicationStatus(r *endpoint.Request) (endpoint.Response, error) {
	if h.primary(r.UnfilteredSnapshot()) == "" || h.ACL.Copier == nil {
		return endpoint.JSON(api.ACLReplication{}), nil
	}
	if res, forwarded, err := r.Forward(endpoint.OnLeader, ""); forwarded || err != nil {
		return res, err
	}
	return endpoint.JSON(h.ACL.Copier.Status()), nil
}

// setPrimary starts, redirects or ends the copying.
func (h *handlers) setPrimary(r *endpoint.Request) (endpoint.Response, error) {
	var in api.ACLPrimaryRequest
	if err := r.Decode(&in); err != nil {
		return endpoint.Response{}, err
	}
	if catalog.ValidServiceName(in.Primary) != nil {
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Primary: %.80q is not the name of a datacenter", in.Primary)
	}
	if res, forwarded, err := r.Forward(endpoint.OnLeader, ""); forwarded || err != nil {
		return res, err
	}
	if h.ACL.Copier == nil {
		return endpoint.Response{}, endpoint.ErrNoDatacenter
	}
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	out, err := h.ACL.Copier.SetPrimary(ctx, in)
	return endpoint.JSON(out), err
}

// primary returns the datacenter from which this one copies, or "".
func (h *handlers) primary(snap *state.Snapshot) string {
	return snap.ACLSource().PrimaryOf(h.Datacenter)
}

// expectedPrimary is like primary. A datacenter that has not decided yet goes by its configuration.
func (h *handlers) expectedPrimary(snap *state.Snapshot) string {
	if cfg := h.ACL.Config(); snap.ACLSource() == nil && cfg.Secondary(h.Datacenter) {
		return cfg.PrimaryDatacenter
	}
	return h.primary(snap)
}

// writtenRow describes the row that a request writes.
type writtenRow struct {
	creates        bool // a new row, which may be a clone
	exists, copied bool // of the row that the path names
	localToken     bool
	renamed        bool // an update of a copy whose original has another name
}

// rowOf finds the row of a write. It ignores errors in the body, which the datacenter that serves the write reports.
func rowOf(r *endpoint.Request, t acl.Tables) (row writtenRow, isGlobalKind bool) {
	update := r.Method != "DELETE"
	switch r.Route() {
	case "/v1/acl/token":
		var in acl.Token
		_ = acl.DecodeBody(r.Body, &in)
		return writtenRow{creates: true, localToken: in.Local}, true
	case "/v1/acl/policy", "/v1/acl/role":
		return writtenRow{creates: true}, true
	case "/v1/acl/token/{accessor}/clone":
		token, known := t.Token(r.Args["accessor"])
		return writtenRow{creates: true, exists: known, copied: token.Copied}, true
	case "/v1/acl/token/{accessor}":
		token, known := t.Token(r.Args["accessor"])
		return writtenRow{exists: known, copied: token.Copied}, true
	case "/v1/acl/policy/{id}":
		policy, known := t.Policy(r.Args["id"])
		return writtenRow{exists: known, copied: policy.Copied, renamed: update && policy.PrimaryName != ""}, true
	case "/v1/acl/role/{id}":
		role, known := t.Role(r.Args["id"])
		return writtenRow{exists: known, copied: role.Copied, renamed: update && role.PrimaryName != ""}, true
	}
	return row, false
}

// forwardGlobal passes a write to the primary datacenter, if its row belongs there. A token of this datacenter is not
// valid there, so its secret stays here, and so do the rows that it creates.
func (h *handlers) forwardGlobal(r *endpoint.Request, snap *state.Snapshot) (res endpoint.Response, forwarded bool, err error) {
	primary := h.primary(snap)
	if primary == "" {
		return res, false, nil
	}
	row, global := rowOf(r, snap.ACL())
	caller, _ := snap.ACL().Token(r.Caller().AccessorID)
	switch {
	case !global || row.localToken || row.exists && !row.copied:
		return res, false, nil
	case !caller.Copied && (row.creates || !row.exists):
		return res, false, nil
	case !caller.Copied:
		return res, false, catalog.Errorf(catalog.Denied, "Permission denied: the row is a copy, and only a token of the primary datacenter %s can change it", primary)
	case row.renamed:
		return res, false, catalog.Errorf(catalog.Invalid, "the copy has another name than its original: change it with -datacenter %[1]s, or ?dc=%[1]s", primary)
	}
	if name := ambiguousLink(r, snap.ACL()); name != "" {
		return res, false, catalog.Errorf(catalog.Invalid, "%.80q does not name the same row in the primary datacenter: link it by its ID, or use -datacenter %[2]s, or ?dc=%[2]s", name, primary)
	}
	res, err = r.ForwardToPrimary(primary, row.copied && !row.creates)
	return res, err == nil, err
}

// ambiguousLink returns a name by which a request links an own row or a renamed copy, or "". The primary would link
// another row, which may grant more.
func ambiguousLink(r *endpoint.Request, t acl.Tables) string {
	var in acl.Token                // a role has its policies in the same field
	_ = acl.DecodeBody(r.Body, &in) // the primary reports errors
	for _, link := range in.Policies {
		if p, known := t.PolicyNamed(link.Name); link.ID == "" && known && !acl.IsBuiltinPolicy(p.ID) && (!p.Copied || p.PrimaryName != "") {
			return link.Name
		}
	}
	for _, link := range in.Roles {
		if role, known := t.RoleNamed(link.Name); link.ID == "" && known && (!role.Copied || role.PrimaryName != "") {
			return link.Name
		}
	}
	return ""
}

// checkBootstrap refuses a first bootstrap in a secondary datacenter. Consul does too, so users with Consul's config
// files do not expect it to be open.
func (h *handlers) checkBootstrap(snap *state.Snapshot) error {
	primary := h.primary(snap)
	if cfg := h.ACL.Config(); cfg.Secondary(h.Datacenter) {
		primary = cmp.Or(primary, cfg.PrimaryDatacenter)
	}
	if primary == "" || snap.ACL().Bootstrapped() != 0 {
		return nil
	}
	return catalog.Errorf(catalog.Denied, "Permission denied: primary_datacenter is %q: bootstrap there, and set acl.tokens.replication here. "+
		"For a management token of this datacenter alone, write 0 into acl-bootstrap-reset in the leader's data directory", primary)
}
