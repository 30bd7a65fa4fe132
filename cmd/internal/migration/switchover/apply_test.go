//go:build unix

package switchover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestApplyAndUndo(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.registerWithMuster("own")
		before := h.files()

		wantText(t, h.succeeds(applyCommand), "muster has taken Consul's place")
		info, err := os.Stat(h.path("/etc/muster.d/consul-web.hcl"))
		if err != nil || info.Mode() != 0o640 {
			t.Errorf("the copy of a service file, which may hold a token, is %v, %v; want mode 0640", info, err)
		}
		wantText(t, h.read(guardFile(consulUnit)), "After=muster.service")
		h.wantMoved()

		h.steps = 0
		wantText(t, h.succeeds(applyCommand), "already moved")
		if h.steps > 0 {
			t.Error("a second apply changes units")
		}

		h.registerWithMuster("late")
		h.consulPorts["gone"] = 1
		wantText(t, h.succeeds(undoCommand), `muster had service "late"`, `Consul has service "gone"`)
		h.wantOnConsul(before)
		wantText(t, h.succeeds(undoCommand), "nothing to undo")
	})
}

func TestAUnitThatWantsConsulCannotStartItDuringTheMove(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.afterKill = h.startConsul

		h.succeeds(applyCommand)
		h.wantMoved()
	})
}

func TestAMovedHostStartsWithAnEmptyDataDirectory(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.succeeds(applyCommand)
		h.must(os.RemoveAll(h.path("/var/lib/muster")))
		h.write("/var/lib/muster/.keep", "")

		h.reboot()

		if h.musterPort != 8500 || h.muster.Instance("web") == nil {
			t.Errorf("muster has port %d and the services %v, want 8500 and web", h.musterPort, h.muster.Instances())
		}
	})
}

func TestConsulComesBackAlthoughNothingCanBeWritten(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		before := h.files()

		// As on a full disk, the copy of Consul's data fails, and the drop-in cannot be replaced.
		h.afterKill = func() {
			guard := h.path(guardFile(consulUnit))
			h.must(errors.Join(os.Remove(guard), os.Mkdir(guard, 0o755)))
			h.must(os.Symlink("/", h.path("/opt/consul/services/2")))
		}

		out, _ := h.run(applyCommand)
		wantText(t, out, "Consul runs again", "has not moved")
		h.wantOnConsul(before)
	})
}

func TestApplyGoesBackIfAnythingIsWorse(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*fakeHost)
		says   string
		accept string
	}{
		{"a check fails", func(h *fakeHost) { h.musterStatus["service:web"] = "critical" }, "but critical in muster", "check/service:web"},
		{"a TTL is lost", func(h *fakeHost) { h.musterStatus["service:shop"] = "critical" }, "but critical in muster", "check/service:shop"},
		{"a threshold hides a failure", func(h *fakeHost) { h.musterProbe["service:web"] = "critical" }, "but critical", "check/service:web"},
		{"a check passes unprobed", func(h *fakeHost) { h.musterProbe["service:web"] = "" }, "has given no result", "check/service:web"},
		{"a token may not register", func(h *fakeHost) { h.notInCatalog = "web" }, "missing in muster's catalog", "service/web"},
		{"DNS lacks a name", func(h *fakeHost) { h.notInDNS = "shop.service.consul." }, "no address for shop", "dns"},
	} {
		onFakeHost(t, c.name, func(t *testing.T, h *fakeHost) {
			c.change(h)
			before := h.files()

			out, err := h.run(applyCommand)
			if err == nil {
				t.Error("apply has succeeded")
			}
			wantText(t, out, c.says, "-accept "+c.accept, "Consul runs again", "has not moved")
			h.wantOnConsul(before)

			h.succeeds(applyCommand, c.accept)
			h.wantMoved()
		})
	}
}

func TestAServiceThatLeavesDuringTheVerificationIsNoLoss(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.succeeds(applyCommand)
		s := &Switch{System: h, Root: h.root}
		rec, err := s.readRecord()
		h.must(err)
		muster, err := h.Connect(standardAddr, musterUnit, "")
		h.must(err)
		v := &verifier{Switch: s, muster: muster, before: &rec.Before}

		h.musterStatus["service:web"] = "critical"
		if found := v.look(t.Context()); len(found) != 1 {
			t.Fatalf("got %q, want one finding about web", found)
		}

		h.musterStatus["service:web"] = "passing"
		h.notInCatalog = "shop"
		if found := v.look(t.Context()); len(found) > 0 {
			t.Errorf("got %q, although shop was there at the first look", found)
		}
	})
}

// stepsOf counts the calls of systemctl with which an apply and an undo change the host.
func stepsOf(t *testing.T) (apply, undo int) {
	onFakeHost(t, "undisturbed", func(t *testing.T, h *fakeHost) {
		h.succeeds(applyCommand)
		apply = h.steps
		h.succeeds(undoCommand)
		undo = h.steps - apply
	})
	return apply, undo
}

func TestAnyStepOfApplyMayFail(t *testing.T) {
	steps, _ := stepsOf(t)
	for step := 1; step <= steps; step++ {
		onFakeHost(t, fmt.Sprint("step ", step), func(t *testing.T, h *fakeHost) {
			before := h.files()
			h.failAt = step

			if _, err := h.run(applyCommand); err != nil {
				h.wantOnConsul(before)
			} else {
				h.wantMoved()
			}
		})
	}
}

// The fake host also reports each boot at which both agents want the same ports.
func TestThePowerMayBeCutAfterAnyStep(t *testing.T) {
	applySteps, undoSteps := stepsOf(t)
	for step := 1; step <= applySteps+undoSteps; step++ {
		for name, next := range map[string]func(*Switch, context.Context) error{"apply": applyCommand, "undo": undoCommand} {
			onFakeHost(t, fmt.Sprintf("step %d, then %s", step, name), func(t *testing.T, h *fakeHost) {
				before := h.files()
				h.cutAfter = step

				_, err := h.run(applyCommand)
				if err == nil {
					_, err = h.run(undoCommand)
				}
				if err == nil || h.unitAt(standardAddr) == "" {
					t.Fatalf("the cut has ended in %v, and %q has the ports", err, h.unitAt(standardAddr))
				}

				h.succeeds(next)
				if name == "apply" {
					h.wantMoved()
				} else {
					h.wantOnConsul(before)
				}
			})
		}
	}
}

func TestAnInterruptedMoveDoesNotGoBackByItself(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		const startOfMuster = 5
		h.cutAfter = startOfMuster
		_, _ = h.run(applyCommand)
		h.musterStatus["service:web"] = "critical"

		out, err := h.run(applyCommand)
		if err == nil {
			t.Error("apply has succeeded")
		}
		wantText(t, out, "-accept check/service:web", "switch undo")
		h.wantMoved()
	})
}

func TestUndoWaitsForConsulsChecksButNotForever(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		before := h.files()
		h.succeeds(applyCommand)
		h.consulStatus["service:web"] = "critical"

		began := time.Now()
		wantText(t, h.succeeds(undoCommand), `"service:web" is critical in Consul`)
		if took := time.Since(began); took < consulLimit || took > 2*consulLimit {
			t.Errorf("undo has taken %v, want about %v", took, consulLimit)
		}
		h.wantOnConsul(before)
	})
}

func TestUndoLeavesThePortsWithMusterIfConsulHasNoLeader(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		h.succeeds(applyCommand)
		h.consulLeader = ""

		out, err := h.run(undoCommand)
		if err == nil {
			t.Error("undo has succeeded")
		}
		wantText(t, out, "muster gets the ports again", "has no leader")
		h.wantMoved()
	})
}

func TestUndoSaysIfItCannotListTheChanges(t *testing.T) {
	onFakeHost(t, "", func(t *testing.T, h *fakeHost) {
		before := h.files()
		h.succeeds(applyCommand)
		h.registerWithMuster("late")
		h.muster = nil

		wantText(t, h.succeeds(undoCommand), "could not be asked what has changed")
		h.wantOnConsul(before)
	})
}

func TestUndoKeepsTheOnlyCopyOfADefinition(t *testing.T) {
	const copied = "/etc/muster.d/consul-web.hcl"
	for name, change := range map[string]func(*fakeHost){
		"the copy is edited":      func(h *fakeHost) { h.write(copied, strings.Replace(h.read(copied), "80", "8080", 1)) },
		"the original is deleted": func(h *fakeHost) { h.must(os.Remove(h.path("/etc/consul.d/web.hcl"))) },
	} {
		onFakeHost(t, name, func(t *testing.T, h *fakeHost) {
			h.succeeds(applyCommand)
			change(h)

			wantText(t, h.succeeds(undoCommand), "consul-web.hcl stays")
			if h.read(copied) == "" {
				t.Error("the copy is deleted")
			}
		})
	}
}

func TestUndoRefuses(t *testing.T) {
	for says, change := range map[string]func(*fakeHost){
		"moved by hand":        func(h *fakeHost) { h.must(os.RemoveAll(h.path(stateDir))) },
		"cannot be read":       func(h *fakeHost) { h.write(recordFile, "damaged") },
		"would keep port 8500": func(h *fakeHost) { h.write("/etc/muster.d/later.json", `{"ports": {"http": 8500}}`) },
		"would keep port 8600": func(h *fakeHost) { h.write("/etc/muster.d/later.json", `{"ports": {"dns": 8600}}`) },
	} {
		onFakeHost(t, says, func(t *testing.T, h *fakeHost) {
			h.succeeds(applyCommand)
			change(h)

			out, err := h.run(undoCommand)
			if err == nil {
				t.Error("undo has succeeded")
			}
			wantText(t, out, says)
			h.wantMoved()
		})
	}
}
