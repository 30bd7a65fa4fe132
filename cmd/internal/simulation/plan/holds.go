package plan

import "time"

// hold sets a hold, often while a host is down. It mostly ends soon, so that later steps have instances to work on.
func (d *drawer) hold() {
	host, service, zone := d.host(), one(d, Services...), Fields{Zone: one(d, "a", "b")}
	s := one(d,
		Step{Fields: zone}, Step{Fields: zone, Name: service}, Step{Name: service}, Step{Fields: Fields{Tags: []string{one(d, "v1", "v2")}}},
		Step{To: host}, Step{To: host, Name: service}, Step{To: host, Value: "rack"})
	s.Do, s.At, s.Time = "hold", one(d, d.hosts...), Duration(one(d, 0, 0, 2*time.Second, 20*time.Second))
	if d.chance(3) {
		d.add(Step{Do: "kill", At: host}, s, Step{Do: "start", At: host})
	} else {
		d.add(s)
	}
	if one(d, d.register, d.edit)(); !d.chance(4) {
		d.onHost(Step{Do: "lift-holds"})
	}
}
