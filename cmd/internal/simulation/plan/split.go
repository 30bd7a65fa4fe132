package plan

import "muster/cmd/internal/simulation/model"

// split gives two clients an instance of the same service, and cuts the link between them. The first prefers the hosts
// that it reaches.
func (d *drawer) split() {
	const instance = "web-agent-none" // it has no guard, which could keep a failing instance
	d.add(Step{Do: "configure", At: "c1", Patient: true, Settings: model.Settings{PreferReachable: true}})
	for _, at := range []string{"c1", "c2"} {
		d.add(Step{Do: "register", At: at, Instance: instance, Fields: Fields{Address: d.address()}})
	}
	d.add(Step{Do: "split", At: "c1", To: "c2", Instance: instance})
}
