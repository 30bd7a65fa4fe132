package leader

import (
	"strconv"

	"muster/catalog"
	"muster/catalog/command"
)

// TagServiceRoom is the room that a server wants each service to have, in bytes.
const TagServiceRoom = "service-room"

// planRoom commits the lowest room that a server in raft states. A failed server counts, because it may return.
//
// The room does not grow while gossip does not know one of those servers. That one may be the smallest, and what was
// stored in the meantime could not be taken back.
func (s *clusterState) planRoom(d *plan) {
	if s.catalog.Level() < catalog.LevelRooms {
		return
	}

	var lowest int64
	for _, server := range s.servers {
		room := s.catalog.Room()
		if m := s.holders()[catalog.Fold(server.ID)]; m != nil {
			room, _ = strconv.ParseInt(m.Tags[TagServiceRoom], 10, 64) // a server that runs as a client states none
		}

		if room > 0 && (lowest == 0 || room < lowest) {
			lowest = room
		}
	}

	if lowest > 0 && lowest != s.catalog.Room() {
		d.commands = append(d.commands, &command.SetRoom{Bytes: lowest})
	}
}
