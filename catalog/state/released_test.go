package state

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/enrolment"
	"muster/catalog/health"
)

// atLevel4 returns a state with rows of every kind that level 4 has. Its commands must not change, because
// testdata holds their result.
func atLevel4(t *testing.T) *State {
	t.Helper()
	s := New()
	guarded := func(id string) *command.Register {
		r := instance("n2", "10.0.0.2", id, "db", &catalog.Check{ID: id, ServiceID: id, Status: catalog.Passing, Output: "<ok>"})
		r.Instance.Ports, r.Instance.Guard = []catalog.ServicePort{{Name: "admin", Port: 81}}, &catalog.Guard{BrakePercent: 10}
		return r
	}
	ids := 100
	admission := enrolment.NewAdmission(enrolment.Host{Key: "ab12", Node: "s1", Role: enrolment.Server, Enrolled: noon}, nil, func() string { ids++; return aclID(ids) })
	bootstrap := aclToken(2)
	bootstrap.Bootstrap = true
	apply(t, s,
		&command.SetLineage{Lineage: catalog.Lineage{1}},
		&command.Register{
			Node:     catalog.Node{Name: "n1", ID: queryID(7), Address: "10.0.0.1", Meta: map[string]string{"a": "b"}},
			Instance: &catalog.Instance{ID: "web1", Name: "web", Tags: []string{"v1"}, Port: 80, Weights: catalog.DefaultWeights},
			Checks:   []*catalog.Check{{ID: "c1", ServiceID: "web1", Status: catalog.Passing, Definition: observed(3)}, {ID: catalog.SerfHealth, Status: catalog.Passing}},
			Own:      true,
		},
		&command.SetLevel{Level: 4, Lineage: catalog.Lineage{1}},
		guarded("db1"), guarded("db2"),
		&command.SetStatus{Node: "n2", CheckID: "db1", Status: catalog.Critical}, &command.SetStatus{Node: "n2", CheckID: "db2", Status: catalog.Critical},
		&command.UpdateCoordinates{Updates: []catalog.NodeCoordinate{{Node: "n1", Coord: place(1)}}},
		&command.FireEvent{Name: "deploy", NodeFilter: "n.*", Seed: 1},
		&command.SetPreparedQuery{Query: catalog.PreparedQuery{ID: queryID(1), Token: "secret", RemoveEmptyTags: true, Service: catalog.ServiceQuery{Service: "web"}}},
		&command.SetKey{Key: []byte("k\xff\x00"), Value: []byte{0, 1, 2}, Flags: 7},
		&command.SetKey{Key: []byte("gone\xff")}, &command.DeleteKey{Key: []byte("gone\xff")},
		session("a", func(s *catalog.Session) { s.LockDelay = time.Minute }), session("b", nil),
		lock("late\xff", "a"), lock("held", "b"), &command.DestroySession{ID: "a"},
		&command.Once{ID: [16]byte{2}, Command: &command.Batch{Commands: []command.Command{&command.DestroySession{ID: "a"}}}},
		bootstrap, aclPolicy(1, `acl = "read"`), aclToken(1, 1), &command.ChangeACL{Change: acl.Change{SetRole: &acl.Role{ID: aclID(1), Name: "r"}}},
		&command.ChangeEnrolment{SetTrust: &enrolment.Trust{Generation: 1, Signer: enrolment.Authority{Cert: "cert", Key: "key"}}},
		&command.ChangeEnrolment{Admit: admission},
		&command.ChangeEnrolment{Invite: &enrolment.Invitation{ID: "i1", SecretHash: acl.HashSecret("s"), Role: enrolment.Client, Created: noon, Expires: noon.Add(time.Hour)}},
		&command.SetAutopilot{Config: catalog.Autopilot{LastContactThreshold: time.Second}},
		&command.SetDatacenters{Known: []catalog.Datacenter{{Name: "dc2"}}},
		&command.SetZoneKeys{Keys: someZoneKeys()},
		&command.SetZone{Settings: catalog.ZoneSettings{Sums: map[string]string{"domain": "x"}, OnlyPassing: true}},
		&command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")})
	apply(t, s, &command.ChangeRecords{Key: "dhcp", KeyIndex: s.Applied(), Put: []dynamic.Record{dnsRecord(t, "a.dhcp", 1)}})
	if err := s.Continue(100, s.Snapshot().Ancestry().Branch(catalog.Lineage{2}, s.Applied())); err != nil {
		t.Fatal(err)
	}
	return s
}

// atLevel5 adds the fields of level 5 that older followers drop.
func atLevel5(t *testing.T) *State {
	t.Helper()
	s := atLevel4(t)
	limited := instance("n3", "10.0.0.3", "web3", "web", &catalog.Check{ID: "up", ServiceID: "web3", Status: catalog.Critical, Condition: health.Unconfirmed})
	limited.Instance.DNS = &catalog.InstanceDNS{AddressLimit: 2}
	apply(t, s, &command.SetLevel{Level: 5, Lineage: catalog.Lineage{2}}, limited)
	return s
}

// withLevel5 registers the instance of [atLevel5] with another address limit and tag rules.
func withLevel5(limit int, rules ...catalog.TagRule) *command.Register {
	r := instance("n3", "10.0.0.3", "web3", "web")
	r.Instance.Node, r.Instance.DNS, r.Instance.TagRules = "n3", &catalog.InstanceDNS{AddressLimit: limit}, rules
	return r
}

// editedAtLevel5 adds a login and a hold, and changes that move no index at level 5.
func editedAtLevel5(t *testing.T) *State {
	t.Helper()
	s, rule := atLevel5(t), catalog.TagRule{Tag: "primary", Exclusive: true}
	apply(t, s, setMethod("a"), holdOn(catalog.Selection{Node: "n3"}))
	apply(t, s, loginTo(s, "a", 71), withLevel5(2, rule), withLevel5(3, rule))
	return s
}

// atLevel8 adds a late check, a revoked server, and the floor of a folder.
func atLevel8(t *testing.T) *State {
	t.Helper()
	s := editedAtLevel5(t)
	apply(t, s, &command.SetLevel{Level: 8, Lineage: catalog.Lineage{2}})

	late := &catalog.Check{ID: "fast", ServiceID: "web4", Status: catalog.Passing, Condition: health.Late}
	apply(t, s, instance("n4", "10.0.0.4", "web4", "web", late), &command.ChangeEnrolment{RevokeHost: "s1"})

	for n := range maxTombstones + 1 {
		writeAndDelete(t, s, fmt.Sprint("jobs/", n))
	}
	return s
}

// atLevel9 adds the cause of a late check, and the maintenance that follows a drain.
func atLevel9(t *testing.T) *State {
	t.Helper()
	s := editedAtLevel5(t)
	apply(t, s, &command.SetLevel{Level: 9, Lineage: catalog.Lineage{2}})

	flaky := &catalog.Check{ID: "fast", ServiceID: "web4", Status: catalog.Passing, Condition: health.Late, LateCause: catalog.Flaky}
	drained := &catalog.Check{ID: "_service_maintenance:web4", ServiceID: "web4", Status: catalog.Critical, Condition: health.DrainOver}
	apply(t, s, instance("n4", "10.0.0.4", "web4", "web", flaky, drained))
	return s
}

// atLevel10 has a failover with single_primary, and then a former primary that an operator has forced back.
func atLevel10(t *testing.T) *State {
	t.Helper()
	agents := singlePrimaries(t, 10, "")
	agents.playAll(t, failedOver+"b crashes; the grace ends")

	apply(t, agents.state, forceOn(agents.state, "a"))
	agents.playAll(t, "b starts")
	return agents.state
}

// recordsOf lists the records of a state's snapshot.
func recordsOf(t *testing.T, s *State) string {
	t.Helper()
	var out strings.Builder
	for _, row := range rowsOfSnapshot(persistedBytes(t, s)) {
		fmt.Fprintf(&out, "%d %s: %s\n", row.kind, RowKind(row.kind), row.body)
	}
	return out.String()
}

// sumsOf lists the checksum of the rows and the digest, for a server and for followers of each level.
func sumsOf(t *testing.T, s *State) string {
	t.Helper()
	var out strings.Builder
	now := s.Snapshot()
	fmt.Fprintf(&out, "server: rows %x, digest %x, size %+v\n", sha256.Sum256(persistedBytes(t, s)), digestOf(t, s, s.Applied()).Sum, now.Stored())
	for level := range now.Level() + 1 {
		fmt.Fprintf(&out, "follower at level %d: rows %x, digest %x\n", level, sha256.Sum256(rowsForLevel(t, s, level)), now.FeedDigest(level))
	}
	return out.String()
}

// rowsForLevel returns the rows that a new follower of a level receives.
func rowsForLevel(t *testing.T, s *State, level int) []byte {
	t.Helper()
	var b bytes.Buffer
	rows := s.Changes().RowsForLevel(level)
	defer rows.Close()
	if err := rows.Copy(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// Agents of different releases read each other's snapshots and compare digests. If this test fails, change the code and
// not the files. Only new rules in the built-in policies may change them, and then no digest changes.
func TestSnapshotsAndDigestsKeepTheirBytes(t *testing.T) {
	for _, tc := range []struct {
		file  string
		state *State
		list  func(*testing.T, *State) string
	}{
		{"testdata/level4_records.txt", atLevel4(t), recordsOf},
		{"testdata/level4_sums.txt", atLevel4(t), sumsOf},
		{"testdata/level5_sums.txt", atLevel5(t), sumsOf},
		{"testdata/level5_edited_sums.txt", editedAtLevel5(t), sumsOf},
		{"testdata/level8_sums.txt", atLevel8(t), sumsOf},
		{"testdata/level9_sums.txt", atLevel9(t), sumsOf},
		{"testdata/level10_sums.txt", atLevel10(t), sumsOf},
	} {
		want, err := os.ReadFile(tc.file)
		if err != nil {
			t.Fatal(err)
		}
		for how, s := range map[string]*State{"applied": tc.state, "restored": restoredFrom(t, tc.state)} {
			if got := tc.list(t, s); got != string(want) {
				t.Errorf("the %s state differs from %s:\n%s", how, tc.file, got)
			}
		}
	}
}
