package consensus

import (
	"testing"
	"time"

	"muster/contrib/testkit/testwait"
)

func TestOneSlowVoteEndsWithItsElection(t *testing.T) {
	runSimulated(t, "a vote takes an hour", func(t *testing.T) {
		c := newCluster(t, func(*Config) {})
		c.add("")
		r := c.members[0].Replica
		usual := r.electionTimeout()

		transportHost{r}.RecordVoteTime(time.Hour)
		if got := r.electionTimeout(); got != usual+maxElectionDelay {
			t.Errorf("the election timeout is %v, want %v", got, usual+maxElectionDelay)
		}

		if err := r.Bootstrap(c.servers()); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the usual election timeout", func() bool { return r.electionTimeout() == usual })
	})
}
