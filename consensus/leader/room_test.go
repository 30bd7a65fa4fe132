package leader

import (
	"fmt"
	"testing"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus"
	"muster/consensus/gossip"
)

func TestLowestRoomApplies(t *testing.T) {
	const unknown, none = "unknown to gossip", ""

	tests := []struct {
		name   string
		level  int
		stored int64
		rooms  []string // of the servers in raft
		want   int64    // 0: no command
	}{
		{"the first room", catalog.LevelRooms, 0, []string{"300", "100", "200"}, 100},
		{"no change", catalog.LevelRooms, 100, []string{"300", "100"}, 0},
		{"all servers have more", catalog.LevelRooms, 100, []string{"300", "200"}, 200},
		{"an unknown server may be the smallest", catalog.LevelRooms, 100, []string{"300", unknown}, 0},
		{"an unknown server keeps no room from shrinking", catalog.LevelRooms, 100, []string{"50", unknown}, 50},
		{"an unknown server does not delay the first room", catalog.LevelRooms, 0, []string{"300", unknown}, 300},
		{"a server that runs as a client has no say", catalog.LevelRooms, 100, []string{"300", none}, 300},
		{"an older server would stop at the command", catalog.LevelRooms - 1, 0, []string{"300"}, 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			rows := state.New()
			rows.ApplyAll([]state.LogEntry{
				{Index: 1, Command: &command.SetLevel{Level: tt.level, Lineage: catalog.Lineage{1}}},
				{Index: 2, Command: &command.SetRoom{Bytes: tt.stored}}, // fails for 0
			})

			s := &clusterState{catalog: rows.Snapshot()}
			for n, room := range tt.rooms {
				id := fmt.Sprint("s", n)
				s.servers = append(s.servers, consensus.Server{ID: id})
				if room != unknown {
					m := gossip.Member{Name: id, Status: gossip.Failed}
					m.ID, m.Tags = id, map[string]string{TagServiceRoom: room}
					s.members = append(s.members, m)
				}
			}

			var todo plan
			s.planRoom(&todo)

			var got int64
			for _, c := range todo.commands {
				got = c.(*command.SetRoom).Bytes
			}
			if got != tt.want {
				t.Errorf("the leader commits a room of %d, want %d", got, tt.want)
			}
		})
	}
}
