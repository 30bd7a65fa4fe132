//go:build unix

package switchover

import (
	"strings"
	"testing"
	"time"

	"muster/catalog/source/consul"
)

const (
	copyInMusterPath = "/v1/health/node/h1-consul"
	copyInConsulPath = "/v1/catalog/node/h1-muster"
)

func (h *fakeHost) isMarked() bool { return h.musterMeta[consul.MetaSwitching] != "" }

// copyToConsul plays a sync that writes one copy after each pause.
func (h *fakeHost) copyToConsul(pause time.Duration, services ...string) {
	h.musterAnswers[copyInMusterPath] = []object{{"CheckID": "serfHealth-consul", "Status": "passing"}}

	began := time.Now()
	h.consulAnswers[copyInConsulPath] = func() any {
		copies := object{}
		for _, id := range services[:min(len(services), int(time.Since(began)/pause))] {
			copies[id] = object{}
		}
		return object{"Services": copies}
	}
}

func TestTheHostIsMarkedFromBeforeTheKillUntilTheMoveHasEnded(t *testing.T) {
	for name, status := range map[string]string{"a move": "passing", "a move that goes back": "critical"} {
		onFakeHost(t, name, func(t *testing.T, h *fakeHost) {
			h.musterStatus["service:web"] = status
			h.afterKill = func() {
				if !h.isMarked() {
					t.Error("Consul is killed before the host is marked")
				}
			}

			out, _ := h.run(applyCommand)

			wantText(t, out, "muster has started")
			if h.isMarked() || h.read(markFile) != "" {
				t.Error("the mark is left")
			}
		})
	}
}

func TestConsulIsNotKilledUnlessTheServersHaveTheMark(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		before := h.files()
		h.musterAnswers["/v1/catalog/node/h1"] = object{"Node": object{}}
		h.afterKill = func() { t.Error("Consul is killed") }
		h.consulLeader = "" // so that a whole return would fail

		out, _ := h.run(applyCommand, "consul-leader")

		wantText(t, out, "do not know that this host is switching")
		h.wantOnConsul(before)
	})
}

func TestTheKillWaitsForTheCopiesInConsul(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*fakeHost)
		waits   time.Duration
		hasNote bool
	}{
		{name: "there is no sync", change: func(*fakeHost) {}},
		{name: "an import has left placeholders", change: func(h *fakeHost) {
			h.musterAnswers[copyInMusterPath] = []object{{"CheckID": "serfHealth-consul", "Status": "critical"}}
		}},
		{name: "a slow sync", change: func(h *fakeHost) { h.copyToConsul(20*time.Second, "shop", "web") }, waits: 40 * time.Second},
		{name: "a failed service gets no copy", waits: time.Second, change: func(h *fakeHost) {
			h.consulStatus["service:shop"] = "critical"
			h.copyToConsul(time.Second, "web")
		}},
		{name: "the sync writes nothing", change: func(h *fakeHost) { h.copyToConsul(time.Second) }, waits: 31 * time.Second, hasNote: true},
		{name: "Consul does not answer", waits: 31 * time.Second, hasNote: true, change: func(h *fakeHost) {
			h.copyToConsul(time.Second)
			h.consulAnswers[copyInConsulPath] = blocked{}
		}},
	} {
		onFakeHost(t, c.name, func(t *testing.T, h *fakeHost) {
			c.change(h)
			began := time.Now()
			h.afterKill = func() {
				if waited := time.Since(began); waited != c.waits {
					t.Errorf("Consul is killed after %v, want %v", waited, c.waits)
				}
			}

			out := h.succeeds(applyCommand)
			if strings.Contains(out, "for a while") != c.hasNote {
				t.Errorf("want a note about missing copies: %t, got:\n%s", c.hasNote, out)
			}
		})
	}
}

func TestAFileThatChangesDuringTheWaitIsCopiedAsItIsThen(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.copyToConsul(time.Second)
		h.consulAnswers[copyInConsulPath] = func() any {
			h.write("/etc/consul.d/web.hcl", strings.Replace(h.read("/etc/consul.d/web.hcl"), `"1s"`, `"7s"`, 1))
			return object{}
		}

		h.succeeds(applyCommand)
		wantText(t, h.read("/etc/muster.d/consul-web.hcl"), `"7s"`)
	})
}

func TestAMoveDoesNotEndWhileTheNodeIsOutOfDNS(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.musterStatus["serfHealth"] = "critical"

		out, _ := h.run(applyCommand)
		wantText(t, out, "keep this host out of DNS", "has not moved")
	})
}

func TestAMoveSaysIfTheSyncHasNotWaitedForIt(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.afterKill = func() { time.Sleep(consul.SwitchGrace + time.Second) }

		wantText(t, h.succeeds(applyCommand), "may have been out of DNS")
	})
}
