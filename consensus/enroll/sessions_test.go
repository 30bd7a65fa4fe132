package enroll

import (
	"testing"

	"muster/catalog/command"
)

func TestARevokedHostCannotResume(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		h := must(c.enroll("web1", c.founding.Clients))
		must(c.connect(h))
		open := must(c.connect(h))
		if !c.resumed.Load() {
			t.Fatal("the second connection has not resumed the session")
		}

		c.apply(&command.ChangeEnrolment{RevokeHost: "web1"})
		c.mux.Recheck()

		if _, err := open.Read(make([]byte, 1)); err == nil {
			t.Error("the resumed connection goes on")
		}
		if admitted := c.admits(h); admitted || !c.resumed.Load() {
			t.Errorf("the next connection: admitted %t, resumed %t; want the refusal of a resumed one", admitted, c.resumed.Load())
		}
	})
}
