package discovery

import (
	"cmp"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/pkg/decode"
	"muster/catalog/state"
)

func (h *handlers) holdRoutes() []endpoint.Route {
	return []endpoint.Route{
		endpoint.NewRoute("/v1/holds", endpoint.OnServer, endpoint.Get(endpoint.PerObject, listHolds), endpoint.Put(endpoint.PerObject, setHold)),
		endpoint.NewRoute("/v1/holds/lift", endpoint.OnServer, endpoint.Put(endpoint.PerObject, liftHold)),
	}
}

func listHolds(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		holds, index := snap.Holds()
		return endpoint.Result{Index: index, Value: convert.Each(holds, func(h *catalog.Hold) api.Hold {
			out := api.Hold{ID: h.ID, Selection: api.Selection(h.Selection), Reason: h.Reason, Until: h.Until, CreateIndex: h.CreateIndex, ModifyIndex: h.ModifyIndex}
			if o := h.Owner; o != nil && o.Key != "" && r.Check(acl.Node, acl.Read, o.Node) == nil {
				host := snap.Host(o.Key) // the row of a revoked host may be deleted
				out.Host, out.HostRevoked = o.Node, host == nil || host.Revoked
			}
			return out
		})}, nil
	})
}

// rejectUnknownKeys is stricter than other routes are, because a misspelt key would select more instances than meant.
func rejectUnknownKeys(decode.ForeignKey) (refusal string, known bool) {
	return "is not a known key", true
}

// setHold sets a hold unless the body has DryRun. It responds with what the hold takes out.
func setHold(r *endpoint.Request) (endpoint.Response, error) {
	var body api.HoldRequest
	if err := r.DecodeWith(&body, rejectUnknownKeys); err != nil {
		return endpoint.Response{}, err
	}
	hold := catalog.Hold{Selection: catalog.Selection(body.Selection), Reason: body.Reason}
	if body.Expires != 0 {
		if body.Expires < time.Second || body.Expires > catalog.MaxMaintenance {
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Expires: %v is outside %v..%v", body.Expires, time.Second, catalog.MaxMaintenance)
		}
		hold.Until = catalog.MaintenanceEnd(r.Now(), body.Expires)
	}
	cmd := &command.SetHold{Hold: hold, Force: body.Force}
	cmd.Hold.Owner = new(catalog.HoldOwner)
	if err := mayChangeHold(r, hold.Validate(), cmd, cmd.Hold.Owner); err != nil {
		return endpoint.Response{}, err
	}
	result, err := r.RunQuery(func(snap *state.Snapshot) (endpoint.Result, error) {
		effects := convert.Each(snap.HoldEffects(&hold.Selection), func(e catalog.HoldEffect) api.HoldEffect {
			e.Nodes = convert.NonNil(e.Nodes)
			return api.HoldEffect(e)
		})
		return endpoint.Result{Value: api.HoldPreview{ID: hold.Selection.String(), Until: hold.Until, Services: effects, Partial: snap.Omitted()}}, nil
	})
	if err == nil && !body.DryRun {
		_, err = r.ApplyAuthorized(cmd)
	}
	return endpoint.JSON(result.Value), err
}

// liftHold lifts the hold whose selection is the body. It responds with false if there is none.
func liftHold(r *endpoint.Request) (endpoint.Response, error) {
	var body api.Selection
	if err := r.DecodeWith(&body, rejectUnknownKeys); err != nil {
		return endpoint.Response{}, err
	}
	cmd := &command.LiftHold{Selection: catalog.Selection(body), By: new(catalog.HoldOwner)}
	if err := mayChangeHold(r, cmd.Selection.Validate(), cmd, cmd.By); err != nil {
		return endpoint.Response{}, err
	}
	result, err := r.ApplyAuthorized(cmd)
	return endpoint.JSON(result.OK), err
}

// mayChangeHold returns the first reason against a command: the error of its validation, a missing permission, or a
// server that would stop at it. It fills in the command's owner.
func mayChangeHold(r *endpoint.Request, invalid error, cmd command.Command, owner *catalog.HoldOwner) error {
	if invalid != nil {
		return invalid
	}
	r.CatchUp()
	snap := r.UnfilteredSnapshot()
	*owner = *snap.HoldOwner(r.Caller().AccessorID)
	err := cmp.Or(r.AuthorizeCommand(cmd), snap.Require(command.Holds))
	if r.Enforced() && r.ReportOnly() && state.Authorize(cmd, snap, r.Caller()) != nil {
		*owner = catalog.HoldOwner{} // otherwise the state would refuse what was only to be reported
	}
	return err
}
