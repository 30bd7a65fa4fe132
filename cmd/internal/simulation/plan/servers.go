package plan

import (
	"time"

	"muster/cmd/internal/simulation/model"
)

// replaceServers replaces all servers at once. Sometimes one of the old ones returns.
func (d *drawer) replaceServers() {
	s := Step{Do: "replace-servers", Value: one(d, "stop", "kill", "power-cut")}
	if d.chance(3) {
		s.At = d.server()
	}
	d.add(s)
}

// cancelRollout starts to replace the servers, and gives up: at any moment while the new ones join, after they vote, or
// after an old one has gone.
func (d *drawer) cancelRollout() {
	s := Step{Do: "cancel-rollout", Size: one(d, 1, 2, 2), Value: one(d, "stop", "kill", "power-cut")}

	switch {
	case d.chance(2):
		s.Time = Duration(one(d, 50*time.Millisecond, time.Second, 5*time.Second, 11*time.Second, 13*time.Second))
	case d.chance(2):
		s.At = one(d, "leader", "follower")
	}

	d.add(s)
}

// demote turns a server into a client for a while. With one more server, its seat is beyond the size.
func (d *drawer) demote() {
	if d.chance(2) {
		d.add(Step{Do: "add-server"}, Step{Do: "heal"})
	}

	d.add(Step{Do: "demote", At: one(d, "leader", "follower"), Value: one(d, values["demote"]...)})
}

// moveServer moves a server while a client restarts, which may then learn the new address before the others do.
func (d *drawer) moveServer() {
	d.add(Step{Do: "move", At: d.server()}, Step{Do: "bounce", At: "c1", Value: "kill"})
}

// secondCluster gives the join name to another cluster. The first round loses a server meanwhile, if it has one to spare.
func (d *drawer) secondCluster(round int) {
	s := Step{Do: "second-cluster", At: "c1", Time: Duration(20 * time.Second)}
	if round == 0 && d.Servers >= 3 {
		s.At = one(d, "leader", "follower")
	}

	d.add(s, Step{Do: "heal"})
}

// reuseAddress gives a dead member's address to another cluster: at once, while the member is suspect, or when it is dead.
func (d *drawer) reuseAddress() {
	s := Step{Do: "reuse-address", At: "c1", Time: Duration(one(d, 0, 2*time.Second, 15*time.Second))}
	if d.Servers >= 3 {
		s.At = one(d, "c1", "leader", "follower")
	}

	d.add(s, Step{Do: "heal"})
}

// loseServers takes the servers away from the clients. Before that, a service mostly fails in dc1, or dc2 is lost.
func (d *drawer) loseServers() {
	s := Step{Do: "lose-servers", Value: one(d, "drop", "drop", "kill", "power-cut"), Time: Duration(12 * time.Second)}
	service := one(d, Services...)
	if d.Guard != "" { // its failed instances are the most likely to come back
		service = model.GuardedService
	}
	d.add(Step{Do: "service", Name: service, Patient: true, Value: one(d, "critical", "critical", "passing")})
	if d.Remote {
		d.add(Step{Do: "register", At: "r1", Instance: service + "-agent-none"})
		s.To = one(d, "", "", "r1")
	}
	d.add(s, Step{Do: "service", Name: service, Value: "passing"})
}
