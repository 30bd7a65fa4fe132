package agent

import (
	"strings"
	"testing"
)

// Values are short and large in turn, because they take different ways.
func TestProgramsReadTheirOwnWrites(t *testing.T) {
	scenario(t)
	c := setup{}.startCluster(t, nil, 3, 2)
	writeAndRead := func() {
		for _, a := range c.running() {
			for _, size := range []int{1, 2, 20_000, 3} {
				value := strings.Repeat(a.name, size)
				a.put("/v1/kv/k", value)
				for _, mode := range []string{"&stale", "", "&consistent"} {
					a.want("GET", "/v1/kv/k?raw"+mode, "", 200, value)
				}
			}
		}
	}
	writeAndRead()
	c.kill(c.leader())
	writeAndRead()
}
