package plan

import "time"

func withKubernetes(s Setup) bool { return s.Kubernetes }

func (d *drawer) pod() {
	d.add(Step{
		Do: "pod", Name: one(d, Pods...), Value: one(d, "passing", "passing", "passing", "critical", "terminating"), Off: d.chance(5),
		Fields: Fields{Address: one(d, "", d.address(), "fd00::"+d.unique()), AdminPort: one(d, 0, 9500), Zone: one(d, "a", "b")},
	})
}

// rollOut changes pods, and sometimes their Service. An agent that copies them often stops meanwhile.
func (d *drawer) rollOut() {
	if d.pod(); d.chance(3) {
		d.add(Step{Do: "pod-service", Off: d.chance(4), Fields: Fields{Tags: one(d, nil, []string{"v1"}, []string{"v1", "v2"}), Weight: one(d, 0, 5)}})
	}
	if d.chance(3) {
		at := one(d, d.Copiers()...)
		d.add(Step{Do: one(d, "stop", "kill", "power-cut"), At: at})
		d.pod()
		d.wait(10 * time.Second)
		d.add(Step{Do: "start", At: at})
	}
	d.pod()
}

// loseAPIServer changes a pod while the agents cannot watch it.
func (d *drawer) loseAPIServer() {
	d.add(Step{Do: "api-server", Value: one(d, "down", "busy")})
	if d.pod(); d.chance(2) {
		d.add(Step{Do: "repair-api-server", Value: one(d, "", "compacted")})
	}
}
