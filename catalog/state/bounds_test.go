package state

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
)

func TestClosedInvitationsMakeRoom(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	later := now.Add(time.Hour)

	for _, tc := range []struct {
		name   string
		level  int
		others enrolment.Invitation
		room   bool
	}{
		{"used", catalog.Level, enrolment.Invitation{Expires: later, MaxUses: 1, Uses: 1}, true},
		{"revoked", catalog.Level, enrolment.Invitation{Expires: later, Revoked: true}, true},
		{"expired", catalog.Level, enrolment.Invitation{Expires: now}, true},
		{"open", catalog.Level, enrolment.Invitation{Expires: later}, false},
		{"expired, beside older servers", 7, enrolment.Invitation{Expires: now}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newAtLevel(t, tc.level)
			invite := func(id string, age time.Duration, i enrolment.Invitation) command.Command {
				i.ID = id
				i.Created = now.Add(-age)
				return &command.ChangeEnrolment{Invite: &i}
			}

			apply(t, s, invite("open", 3*time.Hour, enrolment.Invitation{Expires: later}))
			apply(t, s, invite("oldest", 2*time.Hour, tc.others))
			for n := range enrolment.MaxInvitations - 2 {
				apply(t, s, invite(strconv.Itoa(n), time.Hour, tc.others))
			}

			_, err := s.Apply(s.Applied()+1, invite("new", 0, enrolment.Invitation{Expires: later}))
			if (err == nil) != tc.room {
				t.Fatalf("one more invitation gets the error %v, want room: %t", err, tc.room)
			}

			for id, want := range map[string]bool{"open": true, "oldest": !tc.room, "new": tc.room} {
				if got := s.Snapshot().Invitation(id) != nil; got != want {
					t.Errorf("the invitation %q exists: %t, want %t", id, got, want)
				}
			}
			if n := len(s.Snapshot().Invitations()); n != enrolment.MaxInvitations {
				t.Errorf("%d invitations stay, want %d", n, enrolment.MaxInvitations)
			}
		})
	}
}

func TestSerialWraps(t *testing.T) {
	s := zoneState(t)
	s.ZoneJournal().Keep(10)

	for n, index := range []uint64{1 << 31, 1<<32 - 1, 1 << 32, 1<<32 + 1} {
		before, _ := s.Snapshot().Zone()
		node := catalog.Node{Name: fmt.Sprint("late", n), Address: "10.0.0.7"}
		if _, err := s.Apply(index, &command.Register{Node: node}); err != nil {
			t.Fatal(err)
		}

		after, _ := s.Snapshot().Zone()
		if !catalog.SerialBefore(before.Serial(), after.Serial()) {
			t.Errorf("index %d: the serial %d does not follow %d", index, after.Serial(), before.Serial())
		}
		if versions, _ := s.ZoneJournal().Since(before.Serial()); len(versions) != 2 {
			t.Errorf("index %d: an incremental transfer has %d versions, want 2", index, len(versions))
		}
	}
}
