package local

import (
	"strings"
	"testing"
	"time"

	"muster/catalog"
)

// containerHost plays the steps of TestMaintenanceOfContainers.
type containerHost struct {
	t     *testing.T
	dir   string
	store *Store
}

func (h *containerHost) startAgent() {
	h.store = open(h.t, h.dir, func(c *Config) { c.Sources = []string{"containers"} })
	load(h.t, h.store, nil)
}

// run makes some containers the only ones that run. Each is written as SERVICE-ID=CONTAINER-ID, and ends with ! if it
// has crashed.
func (h *containerHost) run(containers []string) {
	var services []catalog.ServiceDefinition
	for _, c := range containers {
		serviceID, containerID, _ := strings.Cut(c, "=")
		def := svc(serviceID)
		containerID, def.Crashed = strings.CutSuffix(containerID, "!")
		def.Container = catalog.ContainerPort{ID: containerID, Port: "80/tcp"}
		services = append(services, def)
	}

	_, err := h.store.LoadCopies("containers", services, nil)
	must(h.t, err)
}

// forgetContainersOnDisk saves all maintenance as an old release reads it.
func (h *containerHost) forgetContainersOnDisk() {
	d := h.store.disk
	_, checks, err := d.load()
	must(h.t, err)

	for _, c := range checks {
		must(h.t, d.save([]file{{fileOf(d.checks, c.def.ID), &record{Check: &c.def}}}))
	}
}

func (h *containerHost) play(step string) {
	var err error
	switch words := strings.Fields(step); words[0] {
	case "run":
		h.run(words[1:])
	case "stop":
		h.run(nil)
	case "restart-agent":
		h.startAgent()
	case "maintain":
		err = h.store.SetMaintenance("a", true, "disk", time.Hour)
	case "drain":
		_, err = h.store.Drain("a", "")
	case "end":
		_, err = h.store.endMaintenance("a", false)
	case "expire":
		h.store.Reap(time.Now().Add(2 * time.Hour))
	case "remove":
		(&Registrar{store: h.store}).ForgetContainer(words[1])
	case "old-release": // it saves maintenance without its container
		def := maintenanceCheck("a", "disk", time.Time{})
		err = h.store.disk.save([]file{{fileOf(h.store.disk.checks, def.ID), &record{Check: &def}}})
	case "roll-back":
		h.forgetContainersOnDisk()
	default:
		h.t.Fatalf("unknown step %q", step)
	}
	must(h.t, err)
}

// maintained lists the services whose maintenance the agent shows.
func (h *containerHost) maintained() string {
	var all []string
	for _, c := range (&Registrar{store: h.store}).Checks() {
		if c.ServiceName != "web" {
			h.t.Errorf("the maintenance of %s has the service name %q, which ACLs need", c.ServiceID, c.ServiceName)
		}

		text := c.ServiceID
		if c.Output == stoppedOutput {
			text += " (stopped)"
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func TestMaintenanceOfContainers(t *testing.T) {
	for _, tc := range []struct{ name, steps, want string }{
		{"it is shown while the container is stopped", "run a=1, maintain, stop", "a (stopped)"},
		{"it outlasts a restart", "run a=1, maintain, stop, run a=1", "a"},
		{"and one of the agent", "run a=1, maintain, restart-agent, run a=1", "a"},
		{"and both", "run a=1, maintain, stop, restart-agent, stop, restart-agent, run a=1", "a"},
		{"it follows a new name", "run a=1, maintain, run b=1, restart-agent, run a=2 b=1", "b"},
		{"a new container does not inherit it", "run a=1, maintain, stop, run a=2", "1:80:tcp (stopped)"},
		{"even if the agent sees no gap", "run a=1, maintain, run a=2", "1:80:tcp (stopped)"},
		{"or is down meanwhile", "run a=1, maintain, restart-agent, run a=2", "1:80:tcp (stopped)"},
		{"or goes back to an old release", "run a=1, maintain, run a=2, roll-back, restart-agent, run a=2", ""},
		{"the old container still has it", "run a=1, maintain, run a=2, drain, end, restart-agent, run a=1", "a"},
		{"the new one can have its own", "run a=1, maintain, run a=2, maintain, end, restart-agent, run a=2", "1:80:tcp (stopped)"},
		{"which leaves the old one's alone", "run a=1, maintain, run a=2, maintain, end, restart-agent, run a=1", "a"},
		{"it can be ended meanwhile", "run a=1, maintain, stop, end, restart-agent, run a=1", ""},
		{"it stays ended", "run a=1, maintain, stop, run a=1, end, stop, restart-agent, run a=1", ""},
		{"it expires meanwhile", "run a=1, maintain, stop, expire", ""},
		{"it goes with the container", "run a=1, maintain, stop, remove 1, restart-agent, stop", ""},
		{"but not with another", "run a=1, maintain, stop, remove 2", "a (stopped)"},
		{"a drain ends with the run", "run a=1, drain, stop, run a=1", ""},
		{"also if its service stays after a crash", "run a=1, drain, run a=1!, run a=1", ""},
		{"maintenance outlasts a crash", "run a=1, maintain, run a=1!, run a=1", "a"},
		{"both names of a port share it", "run a=1 b=1 c=2, maintain", "a, b"},
		{"and a drain", "run a=1 b=1 c=2, drain", "a, b"},
		{"and its end", "run a=1 b=1, maintain, stop, run a=1 b=1, end, stop, run a=1 b=1", ""},
		{"also while the container is stopped", "run a=1 b=1, maintain, stop, end, run a=1 b=1", ""},
		{"a name that an upgrade adds gets it too", "run a=1, maintain, restart-agent, run a=1 b=1", "a, b"},
		{"that of an old release is kept", "old-release, restart-agent, run a=1, stop, restart-agent, run a=1", "a"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := &containerHost{t: t, dir: t.TempDir()}
			h.startAgent()

			for step := range strings.SplitSeq(tc.steps, ",") {
				h.play(step)
			}
			if got := h.maintained(); got != tc.want {
				t.Errorf("in maintenance: %q, want %q", got, tc.want)
			}
		})
	}
}
