package plan

// replaceServers replaces all servers at once. Sometimes one of the old ones returns.
func (d *drawer) replaceServers() {
	s := Step{Do: "replace-servers", Value: one(d, "stop", "kill", "power-cut")}
	if d.chance(3) {
		s.At = d.server()
	}
	d.add(s)
}

// moveServer moves a server while a client restarts, which may then learn the new address before the others do.
func (d *drawer) moveServer() {
	d.add(Step{Do: "move", At: d.server()}, Step{Do: "bounce", At: "c1", Value: "kill"})
}
