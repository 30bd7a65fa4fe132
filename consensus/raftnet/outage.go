package raftnet

import (
	"errors"
	"log/slog"
	"net"
	"sync"

	"github.com/hashicorp/raft"
)

// outageLog logs once when a peer becomes unreachable and once when it is back. Raft would log every attempt, several
// times a second.
type outageLog struct {
	log *slog.Logger

	mu   sync.Mutex
	down map[raft.ServerID]bool
}

func newOutageLog(log *slog.Logger) *outageLog {
	return &outageLog{log: log, down: map[raft.ServerID]bool{}}
}

// record notes the result of an RPC to a peer.
func (o *outageLog) record(id raft.ServerID, addr raft.ServerAddress, err error) {
	switch {
	case err == nil:
		if o.setDown(id, false) {
			o.log.Info("server answers again", "id", string(id), "address", string(addr))
		}
	case errors.Is(err, ErrDisconnected), errors.Is(err, raft.ErrTransportShutdown), errors.Is(err, net.ErrClosed):
		// not the peer's fault: this server is disconnected or shutting down
	default:
		if o.setDown(id, true) {
			o.log.Warn("server does not answer", "id", string(id), "address", string(addr), "error", err)
		}
	}
}

// setDown records whether a peer is down and reports whether that has changed.
func (o *outageLog) setDown(id raft.ServerID, out bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.down[id] == out {
		return false
	}
	if out {
		o.down[id] = true
	} else {
		delete(o.down, id)
	}
	return true
}
