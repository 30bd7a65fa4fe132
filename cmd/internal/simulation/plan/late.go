package plan

import "time"

// misbehave gives a service two instances with a fast check, and lets one or both hang, relapse or fail.
func (d *drawer) misbehave() {
	instance := one(d, Services...) + one(d, "-file-fast", "-agent-fast")
	for _, at := range []string{"s1", "c1"} {
		d.add(Step{Do: "register", At: at, Instance: instance})
	}

	step := one(d,
		Step{Do: "hang", Time: Duration(5 * time.Second)},
		Step{Do: "relapse", Time: Duration(6 * time.Second)},
		Step{Do: "errors", Time: Duration(4 * time.Second)},
		Step{Do: "errors", Time: Duration(10 * time.Second)},
	)
	step.At = one(d, "s1", "c1", "all")
	step.Instance = instance
	d.add(step)
}
