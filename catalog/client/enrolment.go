package client

import (
	"context"
	"encoding/json"
	"net/http"

	"muster/catalog/api"
)

const enrolmentPath = "/v1/operator/enrolment/"

// exchange sends a body as JSON, and decodes the reply.
func exchange[T, B any](ctx context.Context, c *Client, method, path string, body B) (out T, err error) {
	data, err := json.Marshal(body)
	if err == nil {
		err = c.decode(ctx, apiCall{method: method, path: path, body: data}, &out)
	}
	return out, err
}

// Invite creates an invitation. Only this reply has its text.
func (c *Client) Invite(ctx context.Context, r api.InvitationRequest) (api.Invitation, error) {
	return exchange[api.Invitation](ctx, c, http.MethodPost, enrolmentPath+"invitations", r)
}

// Invitations lists the invitations.
func (c *Client) Invitations(ctx context.Context) ([]api.Invitation, error) {
	return get[[]api.Invitation](ctx, c, enrolmentPath+"invitations", "", nil)
}

// RevokeInvitation ends an invitation. Hosts that have used it stay.
func (c *Client) RevokeInvitation(ctx context.Context, id string) error {
	_, err := c.call(ctx, apiCall{method: http.MethodDelete, path: enrolmentPath + "invitation/", name: id})
	return err
}

// EnrolledHosts lists the enrolled hosts, including the revoked ones.
func (c *Client) EnrolledHosts(ctx context.Context) ([]api.EnrolledHost, error) {
	return get[[]api.EnrolledHost](ctx, c, enrolmentPath+"hosts", "", nil)
}

// RevokeHost ends a host's certificate and token.
func (c *Client) RevokeHost(ctx context.Context, node string) (host api.EnrolledHost, err error) {
	err = c.decode(ctx, apiCall{method: http.MethodDelete, path: enrolmentPath + "host/", name: node}, &host)
	return host, err
}

// RevokeDatacenter ends the trust in the servers of a linked datacenter.
func (c *Client) RevokeDatacenter(ctx context.Context, name string) error {
	_, err := c.call(ctx, apiCall{method: http.MethodDelete, path: enrolmentPath + "datacenter/", name: name})
	return err
}

// ClusterCA describes the servers' CA.
func (c *Client) ClusterCA(ctx context.Context) (api.ClusterCA, error) {
	return get[api.ClusterCA](ctx, c, enrolmentPath+"ca", "", nil)
}

// ImportCA hands a CA to the servers. If they have another one, it starts to replace that.
func (c *Client) ImportCA(ctx context.Context, ca api.ImportedCA) (api.ClusterCA, error) {
	return exchange[api.ClusterCA](ctx, c, http.MethodPut, enrolmentPath+"ca", ca)
}

// ReplaceCA starts to replace the servers' CA by a new one. ClusterCA reports the progress.
func (c *Client) ReplaceCA(ctx context.Context) (ca api.ClusterCA, err error) {
	err = c.decode(ctx, apiCall{method: http.MethodPost, path: enrolmentPath + "ca/replace"}, &ca)
	return ca, err
}
