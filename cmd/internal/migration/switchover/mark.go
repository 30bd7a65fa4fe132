package switchover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/wait"
	"muster/catalog/source/consul"
)

// The sync keeps a host in the answers of both clusters while its node in muster has the meta key [consul.MetaSwitching].
// That key comes from a config file, so that it needs no token, and stays while the agent restarts.

const (
	// markLimit is how long the mark may take to reach muster's servers.
	markLimit = 30 * time.Second
	// copiesPatience is how long a move waits for the sync while Consul gets no further copy.
	copiesPatience = 30 * time.Second
	// copiesInterval separates two looks at those copies, of which there may be thousands.
	copiesInterval = time.Second
)

// mark tells the sync that this host is switching, and waits until the host can do without its agents.
func (s *Switch) mark(ctx context.Context) error {
	h, err := s.inspect(ctx)
	if err != nil {
		return err
	}
	defer h.close()

	attempt := time.Now().UTC().Format(time.RFC3339Nano)
	text, err := json.Marshal(map[string]any{"node_meta": map[string]string{consul.MetaSwitching: attempt}})
	if err != nil {
		return err
	}
	if err := atomicfile.Publish(s.path(markFile), append(text, '\n')); err != nil {
		return err
	}
	if err := s.systemctl(ctx, "reload", musterUnit); err != nil {
		return fmt.Errorf("muster cannot reload its configuration, and journalctl -u muster says why: %w", err)
	}

	if err := awaitMark(ctx, h.muster.api, attempt); err != nil {
		return fmt.Errorf("muster's servers do not know that this host is switching, so its services could leave DNS: %w", err)
	}
	if !mayBeSynced(ctx, h) {
		return nil
	}

	registered, err := readAgent(ctx, h.consul.api)
	if err != nil {
		return fmt.Errorf("read Consul's agent: %w", err)
	}
	return s.awaitCopiesInConsul(ctx, h, registered.healthy())
}

func awaitMark(ctx context.Context, muster *client.Client, attempt string) error {
	self, err := muster.Self(ctx)
	if err != nil {
		return err
	}

	deadline := time.Now().Add(markLimit)
	for {
		isLast := time.Now().After(deadline)

		found, err := muster.NodeServices(ctx, self.Config.NodeName, client.Query{})
		if err == nil && found != nil && found.Node != nil && found.Node.Meta[consul.MetaSwitching] == attempt {
			return nil
		}
		if isLast {
			return errors.Join(fmt.Errorf("the catalog does not show the node meta from %s after %v", markFile, markLimit), err)
		}

		if err := wait.Sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
}

// mayBeSynced reports whether muster answers with the sync's copies of this host, or cannot say. Those of an import are
// critical.
func mayBeSynced(ctx context.Context, h *host) bool {
	checks, err := h.muster.api.NodeChecks(ctx, h.node+"-consul", client.Query{})

	return err != nil || slices.ContainsFunc(checks, func(c api.HealthCheck) bool {
		return c.CheckID == catalog.CopiedSerfHealth && catalog.Status(c.Status) == catalog.Passing
	})
}

// awaitCopiesInConsul waits until Consul can answer with the sync's copies in place of its agent's instances. They never
// arrive if the sync has ended, runs on servers of an earlier release, or finds Consul without a leader. None of that is a
// reason to keep a host from moving.
func (s *Switch) awaitCopiesInConsul(ctx context.Context, h *host, awaited []string) error {
	node := h.node + "-muster"
	s.say("Waiting until the sync has copied this host's services to the node %s in Consul.", node)

	deadline := time.Now().Add(copiesPatience)
	for {
		isLast := time.Now().After(deadline)
		lacking := len(awaited)

		found, err := h.consul.api.NodeServices(ctx, node, client.Query{})
		if err == nil && found != nil {
			awaited = slices.DeleteFunc(awaited, func(id string) bool {
				_, isCopied := found.Services[id]
				return isCopied
			})
		}

		switch {
		case len(awaited) == 0:
			return nil
		case len(awaited) < lacking:
			deadline = time.Now().Add(copiesPatience)
		case isLast && err != nil:
			s.say("Note: the copies cannot be read, so Consul's answers may lack this host's services for a while: %v.", err)
			return nil
		case isLast:
			s.say("Note: Consul shows no copy of %q after %v. Either its token may not read that node, or the sync is not working, "+
				"and this host's services may leave DNS for a while.", awaited[0], copiesPatience)
			return nil
		}

		if err := wait.Sleep(ctx, copiesInterval); err != nil {
			return err
		}
	}
}

// unmark lets the host's own health count again. muster's agent should be running.
func (s *Switch) unmark(ctx context.Context) error {
	if isMarked, err := exists(s.path(markFile)); err != nil || !isMarked {
		return err
	}
	if err := atomicfile.Remove(s.path(markFile)); err != nil {
		return err
	}

	// The mark also ends by itself, so this is no reason to put Consul back.
	if err := s.systemctl(ctx, "reload", musterUnit); err != nil {
		s.say("Note: %v. The node keeps the meta key %s until the next reload.", err, consul.MetaSwitching)
	}
	return nil
}
