package acl

import (
	"context"
	"errors"
	"net/http"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/httpapi/internal/login"
	"muster/catalog/pkg/wait"
)

const (
	// maxLoginBytes fits the largest JWT with its Meta.
	maxLoginBytes = 2 * login.MaxJWTBytes
	// refusalDelay is how long a refused login keeps its room at the gate. That bounds the rate of bad attempts.
	refusalDelay = 100 * time.Millisecond
)

// login exchanges a JWT for a new token.
func (h *handlers) login(r *endpoint.Request) (endpoint.Response, error) {
	var in acl.LoginRequest
	if err := r.DecodeUpTo(maxLoginBytes, &in, endpoint.RejectScopeKeys); err != nil {
		return endpoint.Response{}, err
	}
	if err := r.EnterLogins(in.AuthMethod); err != nil {
		return endpoint.Response{}, err
	}
	c, err := h.loginChange(r, &in)
	if err != nil {
		h.Log.Info("login refused", "auth_method", catalog.FirstLine(in.AuthMethod), "from", r.Author().Address, "agent", r.Author().Agent, "error", err)
		r.CountRefusal("login")
		_ = wait.Sleep(r.Context(), refusalDelay) // the caller may leave
		return endpoint.Response{}, endpoint.ACLError(err)
	}
	if err := commitAsLeader(r, c); err != nil {
		return endpoint.Response{}, err
	}
	return changedLoginRow(r.UnfilteredSnapshot(), c)
}

// loginChange verifies a login, and returns the change that stores its token.
func (h *handlers) loginChange(r *endpoint.Request, in *acl.LoginRequest) (*command.ChangeLogins, error) {
	if _, err := r.FreshSnapshot(); err != nil {
		return nil, err
	}
	m, who, err := h.verify(r, in)
	if err == nil {
		err = h.checkLocality(r.UnfilteredSnapshot(), m)
	}
	if err != nil {
		return nil, err
	}
	snap := r.UnfilteredSnapshot()
	token, err := snap.ACL().LoginToken(acl.Login{
		Method: m, Workload: who.Subject, Claims: who.Claims, Meta: in.Meta, Datacenter: h.Datacenter,
		Rules: login.Matching(m.Config, snap.BindingRules(m.Name), who.Claims),
	}, freshValues(r))
	return &command.ChangeLogins{Login: token, MethodIndex: m.CreateIndex}, err
}

// verify checks the JWT of a login. It fetches the issuer's keys if they are old, or if none of them fits.
func (h *handlers) verify(r *endpoint.Request, in *acl.LoginRequest) (m *acl.AuthMethod, who login.Identity, err error) {
	arrived, row := time.Now(), r.UnfilteredSnapshot().AuthMethod(in.AuthMethod)
	fetches := row != nil && row.Method.Config.KeyURL() != ""
	fetch := func(ctx context.Context) error { return h.refreshKeys(ctx, r, in.AuthMethod) }
	check := func() {
		if row = r.UnfilteredSnapshot().AuthMethod(in.AuthMethod); row != nil {
			who, err = login.Verify(row, in.BearerToken, time.Now())
		}
	}
	if fetches {
		_ = h.keys.IfOld(r.Context(), row.Method.Name, fetch) // after a failure, the known keys work
	}
	if check(); fetches && errors.Is(err, login.ErrNoKey) {
		if h.keys.Since(r.Context(), row.Method.Name, arrived, fetch) != nil {
			return nil, who, catalog.Errorf(catalog.Unavailable, "no known key verifies the JWT's signature, and the issuer's keys cannot be fetched; the leader's log has the reason")
		}
		check()
	}
	switch {
	case row == nil:
		return nil, who, catalog.Errorf(catalog.Denied, "%w: auth method %.130q not found", acl.ErrNotFound, in.AuthMethod)
	case err != nil:
		return nil, who, catalog.Errorf(catalog.Denied, "Permission denied: %w", err)
	}
	return &row.Method, who, nil
}

// refreshKeys fetches the keys of a method's issuer, and commits them if they have changed. It logs its error, because
// the caller of a login must not see it.
func (h *handlers) refreshKeys(ctx context.Context, r *endpoint.Request, method string) error {
	row := r.UnfilteredSnapshot().AuthMethod(method)
	if row == nil {
		return nil
	}
	keys, err := login.LoadKeys(ctx, h.Network, row.Method.Config)
	if err == nil && keys != row.Keys {
		err = r.ApplyAsAgent(ctx, &command.ChangeLogins{SetKeys: &command.IssuerKeys{Method: method, Keys: keys}, MethodIndex: row.Method.ModifyIndex})
	}
	if err != nil {
		if skipped, due := h.keyErrors.AllowKey(row.Method.Name); due {
			h.Log.Warn("cannot refresh the keys of an auth method; its known keys keep working", "auth_method", row.Method.Name, "error", err, "unlogged_before", skipped)
		}
	}
	return err
}

// logout deletes the request's own token, if a login has made it.
func (h *handlers) logout(r *endpoint.Request) (endpoint.Response, error) {
	if r.Secret() == "" {
		return endpoint.Response{}, endpoint.Errorf(http.StatusUnauthorized, "Supply the token that is to be logged out")
	}
	snap, err := r.FreshSnapshot()
	if err != nil {
		return endpoint.Response{}, err
	}
	// The request has no caller on the control socket, and the anonymous one for an unknown token in report-only mode.
	caller, err := h.ACL.Resolver.Resolve(snap.ACL(), r.Secret(), time.Now())
	if err != nil {
		return endpoint.Response{}, endpoint.ACLError(err)
	}
	token, _ := snap.ACL().Token(caller.AccessorID)
	if token.AuthMethod == "" {
		return endpoint.Response{}, catalog.Errorf(catalog.Denied, "Permission denied: the token does not come from a login; delete it with `muster acl token delete`")
	}
	if primary := h.primary(snap); token.Copied && primary != "" {
		return r.ForwardToPrimary(primary, true)
	}
	err = commitAsLeader(r, &command.ChangeACL{Change: acl.Change{DeleteToken: token.AccessorID}})
	if catalog.CodeOf(err) == catalog.NotFound { // another logout came first
		err = endpoint.ACLError(acl.ErrNotFound)
	}
	res := endpoint.JSON(true)
	r.TellSecondary(&res, r.UnfilteredSnapshot().ACLIndex())
	return res, err
}

// commitAsLeader commits a command for which the caller has no permission. A leader that has just been deposed forwards
// it, and the new one refuses it.
func commitAsLeader(r *endpoint.Request, c command.Command) error {
	_, err := r.ApplyAuthorized(c)
	if catalog.CodeOf(err) == catalog.Denied {
		return catalog.Errorf(catalog.Unavailable, "the leader has changed; try again")
	}
	return err
}
