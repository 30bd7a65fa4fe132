package enroll

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"muster/catalog/api"
	"muster/catalog/client"
)

// revokeAttempts is how often each step of a revocation is tried. Both steps may safely run again.
const revokeAttempts = 4

// stepDown moves the leadership to another server if node has it, because the leader does not revoke itself. It looks
// again after a transfer, because node may win the election that follows.
func stepDown(ctx context.Context, agent *client.Client, node string) error {
	leads := func(s api.RaftPeer) bool { return s.Leader && strings.EqualFold(s.Node, node) }

	var failure error
	for transfers := 0; ; transfers++ {
		raft, err := agent.RaftConfiguration(ctx, client.Query{})
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(raft.Servers, leads) || len(raft.Servers) == 1 {
			return nil
		}
		if transfers == revokeAttempts || isRefusal(failure) {
			return fmt.Errorf("%s is the leader, and must hand that over first: %w", node, failure)
		}

		failure = agent.TransferLeader(ctx, "", "")
		if failure == nil {
			failure = errors.New("it was elected again")
		}
	}
}

// isRefusal reports whether the agent would answer the same again.
func isRefusal(err error) bool {
	answer, is := errors.AsType[*client.Error](err)
	return is && answer.Status < http.StatusInternalServerError
}

// sendRevocation revokes a host. A request that goes through that host loses its reply. So it is sent again, and the
// agent takes another server each time. Only the agent of the revoked host itself has no way left.
func (s *commandSet) sendRevocation(ctx context.Context, agent *client.Client, node string) (api.EnrolledHost, error) {
	h, err := agent.RevokeHost(ctx, node)
	if !client.HasCode(err, api.OutcomeUnknown) {
		return h, err
	}

	for sent := 1; sent < revokeAttempts && client.HasCode(err, api.OutcomeUnknown); sent++ {
		h, err = agent.RevokeHost(ctx, node)
	}
	if err != nil {
		advice := fmt.Sprintf("run `%s host revoke %s` again, on a host other than %s", s.Name, node, node)
		return h, fmt.Errorf("%s may be revoked. To be sure, %s: %w", node, advice, err)
	}
	return h, nil
}
