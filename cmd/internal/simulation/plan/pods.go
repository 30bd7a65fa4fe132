package plan

import "time"

func withKubernetes(s Setup) bool { return s.Kubernetes }

func (d *drawer) pod(name string, deleted bool) {
	d.add(Step{
		Do: "pod", Name: name, Value: one(d, "passing", "passing", "passing", "critical", "terminating"), Off: deleted,
		Fields: Fields{Address: one(d, "", d.address(), "fd00::"+d.unique()), AdminPort: one(d, 0, 9500), Zone: one(d, "a", "b")},
	})
}

// rollOut changes a pod twice, and sometimes its Service. The second change mostly comes when the writer cannot see it.
func (d *drawer) rollOut() {
	name := one(d, Pods...)
	if d.pod(name, false); d.chance(2) {
		d.add(Step{Do: "pod-service", Off: d.chance(6), Fields: Fields{Tags: one(d, nil, []string{"v1"}, []string{"v1", "v2"}), Weight: one(d, 0, 5)}})
	}
	var repair []Step
	switch d.IntN(4) {
	case 0:
	case 1:
		d.add(Step{Do: "api-server", Value: one(d, "down", "busy", "no-storage")})
		repair = []Step{{Do: "repair-api-server", Value: one(d, "", "compacted", "compacted")}}
	default:
		at := one(d, d.Copiers()...)
		d.add(Step{Do: one(d, "stop", "kill", "power-cut", "power-cut"), At: at})
		d.wait(0)
		repair = []Step{{Do: "start", At: at}}
	}
	if d.pod(name, d.chance(2)); repair != nil {
		d.wait(one(d, time.Second, 10*time.Second, 10*time.Second))
		d.add(repair...)
	}
}
