package state

import (
	"bytes"
	"math"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
)

// zoneState returns a state at catalog.LevelDNS with some rows.
func zoneState(t testing.TB) *State {
	s := New()
	guarded := instance("n2", "10.0.0.2", "db1", "db", &catalog.Check{ID: "db", ServiceID: "db1", Status: catalog.Passing})
	guarded.Instance.Guard = &catalog.Guard{BrakePercent: 50, SlowStart: 10 * time.Second}
	uneven := instance("n2", "10.0.0.2", "lb1", "lb", &catalog.Check{ID: "lb", ServiceID: "lb1", Status: catalog.Passing})
	uneven.Instance.Weights = catalog.Weights{Passing: 10, Warning: 1}
	apply(t, s, &command.SetLevel{Level: catalog.Level},
		instance("n1", "10.0.0.1", "web1", "web", &catalog.Check{ID: catalog.SerfHealth, Status: catalog.Passing}, &catalog.Check{ID: "web", ServiceID: "web1", Status: catalog.Passing}),
		instance("n1", "10.0.0.1", "down1", "web", &catalog.Check{ID: "down", ServiceID: "down1", Status: catalog.Critical}), guarded, uneven,
		&command.SetZone{Settings: catalog.ZoneSettings{Sums: map[string]string{"dns_config.node_ttl": "1"}}})
	return s
}

// Each case is a command and whether it raises the serial.
func TestSerial(t *testing.T) {
	output := func(id, text string) *command.SetStatus {
		return &command.SetStatus{Node: "n1", CheckID: id, Status: catalog.Passing, Output: text}
	}
	meta := instance("n1", "10.0.0.1", "web1", "web")
	meta.Instance.Meta = map[string]string{"k": "v"}
	tagged := instance("n1", "10.0.0.1", "web1", "web")
	tagged.Instance.Tags = []string{"v2"}
	moved := instance("n1", "10.0.0.1", "down1", "web")
	moved.Instance.Address = "10.0.0.9"
	wan := instance("n1", "10.0.0.1", "web1", "web")
	wan.Node.TaggedAddresses = map[string]string{"wan": "192.0.2.1"}
	for _, tt := range []struct {
		name   string
		change command.Command
		moves  bool
	}{
		{"a key", &command.SetKey{Key: []byte("k"), Value: []byte("v")}, false},
		{"a coordinate", &command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: "n1", Coord: place(1)}}}, false},
		{"the output of a check", output("web", "all is well"), false},
		{"an agent that reaches no server", output(catalog.SerfHealth, health.NodeCheck("n1", health.Unheard).Output), true},
		{"a failed check", &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical, Output: ""}, true},
		{"a warning that changes no weight", &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Warning, Output: ""}, false},
		{"a warning that changes a weight", &command.SetStatus{Node: "n2", CheckID: "lb", Status: catalog.Warning, Output: ""}, true},
		{"a failed node", &command.SetStatus{Node: "n1", CheckID: catalog.SerfHealth, Status: catalog.Critical, Output: ""}, true},
		{"the failed instance passes", &command.SetStatus{Node: "n1", CheckID: "down", Status: catalog.Passing, Output: ""}, true},
		{"the failed instance moves", moved, false},
		{"the failed instance goes", &command.Deregister{Node: "n1", ServiceID: "down1"}, false},
		{"the same again", instance("n1", "10.0.0.1", "web1", "web"), false},
		{"an instance that has yet to pass", instance("n1", "10.0.0.1", "new", "web", &catalog.Check{ID: "new", ServiceID: "new", Status: catalog.Critical}), false},
		{"an instance more", instance("n1", "10.0.0.1", "new", "web"), true},
		{"an instance gone", &command.Deregister{Node: "n1", ServiceID: "web1"}, true},
		{"a tag", tagged, true},
		{"meta that no record shows", meta, false},
		{"an address for other datacenters", wan, false},
		{"another address", &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.7"}}, true},
		{"meta of a node", &command.Register{Node: catalog.Node{Name: "n1", Address: "10.0.0.1", Meta: map[string]string{"k": "v"}}}, true},
		{"a node more", &command.Register{Node: catalog.Node{Name: "n3", Address: "10.0.0.3"}}, true},
		{"an unknown node gone", &command.Deregister{Node: "n9"}, false},
		{"a guarded instance fails", &command.SetStatus{Node: "n2", CheckID: "db", Status: catalog.Critical, Output: ""}, true},
		{"the same settings", &command.SetZone{Settings: catalog.ZoneSettings{Sums: map[string]string{"dns_config.node_ttl": "1"}}}, false},
		{"other settings", &command.SetZone{Settings: catalog.ZoneSettings{Sums: map[string]string{"dns_config.node_ttl": "2"}}}, true},
		{"there and back", &command.Txn{Ops: []command.TxnOp{
			{Node: &command.TxnNode{Verb: "set", Node: catalog.Node{Name: "n4", Address: "10.0.0.4"}}}, {Node: &command.TxnNode{Verb: "delete", Node: catalog.Node{Name: "n4"}}},
		}}, false},
		{"a transaction that fails", &command.Txn{Ops: []command.TxnOp{
			{Node: &command.TxnNode{Verb: "set", Node: catalog.Node{Name: "n4", Address: "10.0.0.4"}}}, {KV: &command.TxnKV{Verb: "get", Key: []byte("none")}},
		}}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := zoneState(t)
			before, changed := s.Snapshot().Zone()
			apply(t, s, tt.change)
			after, _ := s.Snapshot().Zone()
			if (after.Index == s.Applied()) != tt.moves || (after.Index != before.Index) != tt.moves || fired(changed) != tt.moves {
				t.Errorf("index of the zone %d, then %d of %d; watch fired: %v", before.Index, after.Index, s.Applied(), fired(changed))
			}
		})
	}
}

// The NS records name the servers of the best rank, even if all are critical. So each change of a rank raises the serial.
func TestSerialFollowsTheRankOfAServer(t *testing.T) {
	s := zoneState(t)
	alive := health.NodeCheck("s1", health.Alive)
	disk := &catalog.Check{ID: "disk", Status: catalog.Passing}
	apply(t, s, instance("s1", "10.0.0.5", "consul", catalog.ServersService, alive, disk))

	setDisk := func(status catalog.Status, output string) command.Command {
		return &command.SetStatus{Node: "s1", CheckID: "disk", Status: status, Output: output}
	}
	setAgent := func(condition catalog.Condition) command.Command {
		node := catalog.Node{Name: "s1", Address: "10.0.0.5"}
		return &command.Register{Node: node, Checks: []*catalog.Check{health.NodeCheck("s1", condition)}}
	}

	for _, step := range []struct {
		name   string
		change command.Command
		moves  bool
	}{
		{"a check fails", setDisk(catalog.Critical, "full"), true},
		{"it has another output", setDisk(catalog.Critical, "still full"), false},
		{"the agent dies too", setAgent(health.Dead), true},
		{"the agent returns", setAgent(health.Alive), true},
		{"the check passes", setDisk(catalog.Passing, ""), true},
	} {
		apply(t, s, step.change)

		zone, _ := s.Snapshot().Zone()
		if moved := zone.Index == s.Applied(); moved != step.moves {
			t.Errorf("%s: the serial rises: %v", step.name, moved)
		}
	}
}

func TestRaiseSerial(t *testing.T) {
	for _, tt := range []struct{ above, offset, want uint32 }{
		{above: 3}, // lower than ours
		{above: 1000, want: 1001},
		{above: math.MaxInt32, want: math.MaxInt32 + 1},
		{above: math.MaxUint32 - 5}, // lower too, by RFC 1982
	} {
		s := zoneState(t)
		was, _ := s.Snapshot().Zone()
		want := tt.want
		if want == 0 {
			want = was.Serial()
		}
		res, err := s.Apply(s.Applied()+1, &command.RaiseSerial{Above: tt.above})
		now, _ := s.Snapshot().Zone()
		if err != nil || now.Serial() != want || res.OK != (tt.want != 0) {
			t.Errorf("above %d: %d, want %d, OK %v, %v", tt.above, now.Serial(), want, res.OK, err)
		}
		apply(t, s, &command.Register{Node: catalog.Node{Name: "n7", Address: "10.0.0.7"}})
		if next, _ := s.Snapshot().Zone(); !catalog.SerialBefore(now.Serial(), next.Serial()) {
			t.Errorf("after %d comes %d", now.Serial(), next.Serial())
		}
	}
}

// Snapshots carry the serial, and a restore raises it.
func TestSerialSurvives(t *testing.T) {
	s := zoneState(t)
	apply(t, s, &command.RaiseSerial{Above: 1 << 20}, &command.SetKey{Key: []byte("k")})
	was, _ := s.Snapshot().Zone()
	saved := persistedBytes(t, s)
	same, restored := New(), New()
	if err := same.Restore(bytes.NewReader(saved)); err != nil {
		t.Fatal(err)
	}
	if err := restored.RestoreAt(bytes.NewReader(saved), 5000); err != nil {
		t.Fatal(err)
	}
	is, _ := same.Snapshot().Zone()
	next, _ := restored.Snapshot().Zone()
	if is.Serial() != was.Serial() || !is.Settings.Equal(was.Settings) || !catalog.SerialBefore(was.Serial(), next.Serial()) || next.Index != 5000 {
		t.Errorf("serial %d, from the snapshot %d, restored %d", was.Serial(), is.Serial(), next.Serial())
	}
	before := New()
	apply(t, before, &command.SetLevel{Level: 2}, instance("n1", "10.0.0.1", "web1", "web"))
	if z, _ := before.Snapshot().Zone(); z != nil {
		t.Errorf("before its level there is a zone: %+v", z)
	}
}

// All servers keep the same zone versions, however they batch the log.
func TestZoneJournal(t *testing.T) {
	log := []command.Command{
		instance("n3", "10.0.0.3", "a", "new"), &command.SetKey{Key: []byte("k")}, instance("n3", "10.0.0.3", "b", "new"),
		&command.Deregister{Node: "n3", ServiceID: "a"}, &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Critical, Output: ""}, &command.SetStatus{Node: "n1", CheckID: "web", Status: catalog.Passing, Output: ""},
	}
	one, all := zoneState(t), zoneState(t)
	one.ZoneJournal().Keep(10)
	all.ZoneJournal().Keep(10)
	zone, _ := one.Snapshot().Zone()
	first := zone.Serial()
	var steps []LogEntry
	for i, c := range log {
		steps = append(steps, LogEntry{Index: one.Applied() + 1 + uint64(i), Command: c})
	}
	apply(t, one, log...)
	all.ApplyAll(steps)
	a, _ := one.ZoneJournal().Since(first)
	b, _ := all.ZoneJournal().Since(first)
	if len(a) != 6 || len(b) != 6 {
		t.Fatalf("%d and %d versions", len(a), len(b))
	}
	for i, want := range []int{0, 1, 2, 1, 1, 1} { // instances of the new service
		if a[i].Serial != b[i].Serial || len(a[i].InstancesOf("new")) != want || len(b[i].InstancesOf("new")) != want ||
			a[i].Delta.empty() != (i == 0) || len(a[i].Delta.Instances) != len(b[i].Delta.Instances) {
			t.Errorf("version %d: %d and %d with %d and %d instances, want %d", i, a[i].Serial, b[i].Serial, len(a[i].InstancesOf("new")), len(b[i].InstancesOf("new")), want)
		}
	}
	apply(t, one, &command.SetZone{Settings: catalog.ZoneSettings{Meta: true}})
	if _, ok := one.ZoneJournal().Since(first); ok {
		t.Error("there are differences across other settings")
	}
	all.ZoneJournal().Keep(2)
	if _, ok := all.ZoneJournal().Since(first); ok {
		t.Error("more is kept than was asked for")
	}
}
