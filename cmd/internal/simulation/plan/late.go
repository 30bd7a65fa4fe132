package plan

import "time"

// Reset is the Value of a step whose instance breaks connections, instead of replying with errors.
const Reset = "reset"

// misbehave gives a service two instances with a fast check, and lets one or both hang, be flaky or fail.
func (d *drawer) misbehave() {
	instance := one(d, Services...) + one(d, "-file-fast", "-agent-fast")
	for _, at := range []string{"s1", "c1"} {
		d.add(Step{Do: "register", At: at, Instance: instance})
	}

	step := one(d,
		Step{Do: "hang", Time: Duration(5 * time.Second)},
		Step{Do: "hang", To: "all", Time: Duration(5 * time.Second)},
		Step{Do: "flaky", Time: Duration(7 * time.Second)},
		Step{Do: "flaky", Value: Reset, Time: Duration(7 * time.Second)},
		Step{Do: "errors", Time: Duration(4 * time.Second)},
		Step{Do: "errors", Time: Duration(10 * time.Second)},
		Step{Do: "errors", Value: Reset, Time: Duration(6 * time.Second)},
	)
	step.At = one(d, "s1", "c1", "all")
	step.Instance = instance
	d.add(step)
}
