package apibackend

import (
	"strconv"
	"strings"
	"testing"

	"muster/catalog/api"
	"muster/catalog/enrolment"
)

func TestInvitationBeyondTheSize(t *testing.T) {
	for _, tc := range []struct {
		name       string
		statuses   string // of the servers s1, s2 and so on
		node       string
		uses, size int
		noCleanup  bool
		want       string // the end of the warning; "" for none
	}{
		{name: "one grows to three", statuses: "alive", uses: 2, size: 3},
		{name: "three grow to five", statuses: "alive alive alive", uses: 2, size: 3, want: "-min-quorum 5"},
		{name: "the size is five already", statuses: "alive alive alive", uses: 2, size: 5},
		{name: "no even size is advised", statuses: "alive alive alive", uses: 1, size: 3, want: "-min-quorum 5"},
		{name: "a dead server is replaced", statuses: "alive alive failed", uses: 1, size: 3},
		{name: "two of five are replaced", statuses: "alive alive alive failed failed", uses: 2, size: 5},
		{name: "a server enrolls again", statuses: "alive alive alive", node: "S3", uses: 1, size: 3},
		{name: "without clean-up no vote is lost", statuses: "alive alive alive", uses: 2, size: 3, noCleanup: true},
		{name: "a level without a size", statuses: "alive alive alive", uses: 2},
	} {
		var servers []api.AutopilotServerHealth
		for n, status := range strings.Fields(tc.statuses) {
			servers = append(servers, api.AutopilotServerHealth{Name: "s" + strconv.Itoa(n+1), SerfStatus: status})
		}

		invitation := &enrolment.Invitation{Role: enrolment.Server, Node: tc.node, MaxUses: tc.uses}

		got := beyondSize(invitation, servers, tc.size, !tc.noCleanup)
		if (got == "") != (tc.want == "") || !strings.HasSuffix(got, tc.want) {
			t.Errorf("%s: the warning is %q, want one that ends with %q", tc.name, got, tc.want)
		}
	}
}

// This Enrolment has no cluster, so a look at the servers would panic.
func TestInvitationOfAClientNeedsNoServers(t *testing.T) {
	if got := new(Enrolment).sizeWarning(&enrolment.Invitation{Role: enrolment.Client}); got != "" {
		t.Errorf("the warning is %q", got)
	}
}
