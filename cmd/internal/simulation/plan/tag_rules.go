package plan

import "time"

// failOver registers two instances with tag rules, and moves the role between them. Sometimes both claim it.
func (d *drawer) failOver() {
	var pair [2]*Step
	service := one(d, Services...)
	for n := range pair {
		pair[n] = &Step{Do: "register", At: one(d, d.hosts...), Instance: service + one(d, "-file-tcp", "-agent-none"), Fields: d.fields()}
		pair[n].TagRules, pair[n].LockOf = true, pair[0].At
		d.registered = append(d.registered, pair[n])
		d.add(*pair[n])
	}
	promote := func(s *Step, off bool) Step { return Step{Do: "promote", At: s.At, Instance: s.Instance, Off: off} }
	d.add(Step{Do: "lock", At: pair[0].At}, promote(pair[0], false))
	d.add(one(d, promote(pair[0], true), promote(pair[0], true), Step{Do: "bounce", At: pair[0].At, Value: "kill"}, d.unlock(pair[0].At)))
	d.add(promote(pair[1], false))
	if d.chance(2) {
		d.add(d.unlock(pair[0].At))
	}
	d.last = pair[1]
}

// contest plays a failover with single_primary. Then it lets two clients claim a role without that key, and challenges
// the holder.
func (d *drawer) contest() {
	instance := one(d, Services...) + one(d, "-file-tcp", "-agent-none")
	d.add(Step{Do: "succession", At: "c1", To: "c2", Instance: instance})

	for _, at := range []string{"c1", "c2"} {
		s := &Step{Do: "register", At: at, Instance: instance, Fields: Fields{TagRules: true}}
		d.registered = append(d.registered, s)
		d.add(*s, Step{Do: "promote", At: at, Instance: instance})
		d.wait(3 * time.Second)
	}
	d.add(Step{Do: "challenge", At: "c1", Instance: instance, Value: one(d, "blip", "outage", "failover", "blocked", "absence", "resignation")})
}

func twoClients(s Setup) bool { return s.Clients >= 2 }
