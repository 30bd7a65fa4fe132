package consul

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"muster/catalog/client"
)

// When the host in consul.address moves, muster's agent takes over Consul's port, and answers the same routes. The sync
// would then read its own catalog. That has no original for any copy, so the sync would delete all copies, and report
// that both sides agree. Keys would look equal too, and their records would get indexes that Consul never had.
//
// The change need not cause an error, because the HTTP client repeats a read on a new connection, and a proxy may hide
// the change altogether. So the sync asks who answers each time: after it has read, and before it writes.

var errOwnCluster = errors.New("an agent of this muster cluster answers at consul.address, in place of Consul: " +
	"set consul.address on all servers to a host that still runs Consul, and reload them")

var errLeaderless = errors.New("a muster agent that names no leader answers at consul.address: " +
	"if it has replaced Consul's agent, set consul.address on all servers to a host that still runs Consul")

// ownServers returns the raft addresses of this cluster's servers.
type ownServers func() []string

// checkOtherSide returns an error unless the agent is known to belong to another cluster, of Consul or of muster.
func (servers ownServers) checkOtherSide(ctx context.Context, agent *client.Client) error {
	// http_config.block_endpoints or a proxy may refuse this route. The leader then counts as unknown.
	leader, err := agent.Leader(ctx)
	if err != nil && !isRefusal(err) {
		return fmt.Errorf("ask for Consul's leader: %w", err)
	}

	// Any of our servers counts, because the agent may not know of the last election yet.
	if leader != "" && !slices.Contains(servers(), leader) {
		return nil
	}

	// On two hosts, a Consul and a muster can each have a leader at the same loopback address.
	isMuster, err := IsMuster(ctx, agent)
	switch {
	case err != nil:
		return fmt.Errorf("ask /v1/health/live whether the agent is Consul's: %w", err)
	case !isMuster:
		return nil
	case leader == "":
		return errLeaderless
	}
	return errOwnCluster
}

// isRefusal reports whether a request was answered with a status that means that its route is closed.
func isRefusal(err error) bool {
	answer, is := errors.AsType[*client.Error](err)
	return is && answer.Status < http.StatusInternalServerError
}

// IsMuster tells muster's agents from Consul's. Both have the same default address.
func IsMuster(ctx context.Context, agent *client.Client) (bool, error) {
	_, err := agent.Raw(ctx, "/v1/health/live", nil, 0) // Consul lacks this route
	if client.IsNotFound(err) {
		return false, nil
	}
	return err == nil, err
}
