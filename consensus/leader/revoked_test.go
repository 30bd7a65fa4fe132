package leader

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/enrolment"
	"muster/catalog/state"
	"muster/consensus/gossip"
)

// hiddenStatus is a membership whose status in gossip may differ from what the leader is shown.
type hiddenStatus struct {
	fixedMembers
	failed bool
}

func (m hiddenStatus) HasFailed(string) bool { return m.failed }

func TestFailedRevokedHostsAreExpelled(t *testing.T) {
	admit := func(key, invitation string) command.Command {
		host := enrolment.Host{Key: key, Node: "c4", Role: enrolment.Client, Invitation: invitation, Enrolled: time.Now()}
		return &command.ChangeEnrolment{Admit: enrolment.NewAdmission(host, nil, enrolment.RandomID)}
	}
	invitation := &enrolment.Invitation{ID: "again", Role: enrolment.Client, Node: "c4", Created: time.Now(), Expires: time.Now().Add(time.Hour)}
	revoked := []command.Command{&command.ChangeEnrolment{RevokeHost: "c4"}}
	enrolledAgain := append(revoked, &command.ChangeEnrolment{Invite: invitation}, admit("second", invitation.ID))

	for _, tc := range []struct {
		name    string
		history []command.Command // after c4 has enrolled
		shown   string
		failed  bool // in gossip
		want    []string
	}{
		{"a revoked host that has failed is expelled", revoked, "c4 left", true, []string{"c4"}},
		{"one that gossip counts as alive or left is not", revoked, "c4 left", false, nil},
		{"a failed host that is not revoked stays", nil, "c4 failed", true, nil},
		{"and so does a name that has enrolled again since the members were read", enrolledAgain, "c4 left", true, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			log := &fakeLog{state: state.New()}
			founding := []command.Command{
				&command.SetLevel{Level: catalog.Level, Lineage: catalog.Lineage{1}},
				&command.ChangeEnrolment{SetTrust: &enrolment.Trust{Generation: 1}},
				admit("first", ""),
			}
			for _, c := range append(founding, tc.history...) {
				if _, err := log.Apply(t.Context(), c); err != nil {
					t.Fatal(err)
				}
			}

			members := []gossip.Member{member(t, tc.shown, time.Now())}
			d := leaderOf(log, hiddenStatus{members, tc.failed})
			if got := d.observe(members, log.state.Snapshot(), time.Now()).decide().expel; !slices.Equal(got, tc.want) {
				t.Errorf("the leader expels %q, want %q", got, tc.want)
			}
		})
	}
}

// removingRaft records the servers that are removed.
type removingRaft struct {
	*fakeLog
	fixedConfig
	removed []string
}

func (r *removingRaft) RemoveServer(_ context.Context, id string) error {
	r.removed = append(r.removed, id)
	return nil
}

func leaderOf(log *fakeLog, members Cluster) *Leader {
	d := New(Config{
		Datacenter: "dc1", Node: "id-n1", Raft: &removingRaft{fakeLog: log}, Snapshot: log.state.Snapshot,
		Cluster: members, Gossip: noCoordinates{}, Logger: slog.New(slog.DiscardHandler),
	})
	d.missing = map[string]time.Time{}
	return d
}

func TestAFailedExpulsionDoesNotDelayRaft(t *testing.T) {
	d := leaderOf(&fakeLog{state: state.New()}, fixedMembers{})

	err := d.execute(t.Context(), plan{expel: []string{"s3"}, remove: []string{"id-s3"}})
	if !errors.Is(err, errFixedMembers) {
		t.Errorf("the error is %v, want that of the expulsion, so that the pass is repeated", err)
	}
	if removed := d.cfg.Raft.(*removingRaft).removed; !slices.Equal(removed, []string{"id-s3"}) {
		t.Errorf("raft has removed %q, want id-s3", removed)
	}
}
