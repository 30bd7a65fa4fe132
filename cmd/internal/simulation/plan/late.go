package plan

import "time"

// hang gives a service two instances with a fast check, and lets one or both hang.
func (d *drawer) hang() {
	instance := one(d, Services...) + one(d, "-file-fast", "-agent-fast")
	for _, at := range []string{"s1", "c1"} {
		d.add(Step{Do: "register", At: at, Instance: instance})
	}

	d.add(Step{Do: "hang", At: one(d, "s1", "c1", "all"), Instance: instance, Time: Duration(5 * time.Second)})
}
