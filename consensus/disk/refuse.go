package disk

import (
	"encoding/binary"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// members returns the newest readable raft configuration and its index. The index is 0 if there is none.
func (r *repair) members() (c raft.Configuration, index uint64) {
	c, index = r.snapshots.members, r.snapshots.membersAt
	learn := func(at uint64, data []byte) {
		if at > index {
			c, index = raft.DecodeConfiguration(data), at
		}
	}
	if v := r.log.meta.data.Stable[keyMembers]; len(v) > 8 {
		learn(binary.BigEndian.Uint64(v), v[8:])
	}
	err := r.log.each(r.log.pieces, 1, r.need, func(l *raft.Log) error {
		if l.Type == raft.LogConfiguration {
			learn(l.Index, l.Data)
		}
		return nil
	})
	if err != nil {
		r.options.Logger.Warn("the log may name more servers than can be read", "error", err)
	}
	return c, index
}

// saveMembers copies the raft configuration to the stable store, where it survives a loss of the log.
func (r *repair) saveMembers() error {
	c, index := r.members()
	if index == 0 {
		return nil
	}
	return r.log.meta.SetStable([]byte(keyMembers), encodeMembers(index, raft.EncodeConfiguration(c)))
}

func encodeMembers(index uint64, configuration []byte) []byte {
	return append(binary.BigEndian.AppendUint64(nil, index), configuration...)
}

// checkLossAllowed returns an error if entries are lost and no other voter can have them.
func (r *repair) checkLossAllowed() error {
	if r.whole || r.options.AcceptLoss {
		return nil
	}
	self := raft.ServerID(r.log.meta.data.Stable[KeyID])
	c, index := r.members()
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter && s.ID != self {
			return nil
		}
	}
	why := "this server is the only voter of its cluster, so no other has the data"
	if index == 0 {
		why = "nothing is left that names other servers with the data"
	}
	readable := "nothing before that can be read"
	if last := r.lastReadable(); last > 0 {
		readable = fmt.Sprintf("entries up to %d of %d can be read", last, r.need)
	}
	return fmt.Errorf("the agent does not start: %s. Restore the data directory from a backup; "+
		"or move %s away, start the agent and run \"muster snapshot restore FILE\"; "+
		"or accept the loss (%s): write %s with this server in it, and start the agent",
		why, r.dir, readable, filepath.Join(r.dir, "peers.json"))
}
