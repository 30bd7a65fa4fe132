package agent

import (
	"strings"
	"testing"
)

// Values are short and large in turn, because they take different ways.
func TestProgramsReadTheirOwnWrites(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{}.startCluster(t, 3, 2)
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
	})
}

// The client still reaches all servers. Its feed moves to another server only after several seconds.
func TestOwnWritesWhileTheFeedsServerIsCutOff(t *testing.T) {
	inVirtualTime(t, func(t *virtualT) {
		c := setup{}.startCluster(t, 3, 1)
		a := c.by["c1"]

		var cutOff string
		for _, s := range c.servers() {
			if s.raftAddr().String() == a.view().Status().Server {
				cutOff = s.name
			}
		}
		t.cut(func(from, to string) bool {
			return from != a.name && to != a.name && (from == cutOff) != (to == cutOff)
		})
		defer t.heal()

		for _, value := range []string{"1", "2", "3"} {
			a.put("/v1/kv/k", value)
			a.want("GET", "/v1/kv/k?raw&stale", "", 200, value)

			a.put("/v1/catalog/register", `{"Node": "ext", "Address": "192.0.2.`+value+`"}`)
			for _, mode := range []string{"?stale", ""} {
				if _, got := a.call("GET", "/v1/catalog/node/ext"+mode, ""); !strings.Contains(got, `"192.0.2.`+value+`"`) {
					t.Errorf("the read%s after write %s: %s", mode, value, got)
				}
			}
		}
	})
}
