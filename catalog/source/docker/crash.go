package docker

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"muster/catalog"
)

// A service whose containers have all crashed must count as down, or no alert fires. So a container that is meant to keep
// running stays registered as critical when it exits, unless somebody has stopped it.

// isMeantToRun tells a service from a job, which may fail and stay behind.
func (c *Container) isMeantToRun() bool {
	policy := c.HostConfig.RestartPolicy.Name
	return policy == "always" || policy == "unless-stopped"
}

// asCrashed returns a copy of a container that has exited, with the ports that it had. exit is the engine's account of
// that, or nil while there is none.
//
// The copy does not count as running. So a release that knows nothing of crashes drops it when it finds it in the journal.
func (c *Container) asCrashed(exit *State) *Container {
	crashed := *c
	crashed.Crashed = true
	crashed.State = State{StartedAt: c.State.StartedAt}
	if exit != nil {
		crashed.State.ExitCode = exit.ExitCode
		crashed.State.OOMKilled = exit.OOMKilled
		crashed.State.Error = exit.Error
	}

	if !c.hasBindings() {
		crashed.NetworkSettings.Ports = c.requestedPorts()
	}
	return &crashed
}

func (c *Container) hasBindings() bool {
	for _, bindings := range c.NetworkSettings.Ports {
		if len(bindings) > 0 {
			return true
		}
	}
	return false
}

// requestedPorts returns the ports that the engine publishes at each start. A container that waits for its restart has
// none of them. Where the engine chooses the host's port, the container's own number stands in for it.
func (c *Container) requestedPorts() map[string][]Binding {
	requested := map[string][]Binding{}
	if c.HostConfig.PublishAllPorts {
		for spec := range c.Config.ExposedPorts {
			requested[spec] = []Binding{{}}
		}
	}
	maps.Copy(requested, c.HostConfig.PortBindings)

	ports := map[string][]Binding{}
	for spec, bindings := range requested {
		number, _, _ := strings.Cut(spec, "/")
		for _, b := range bindings {
			if port, _ := strconv.Atoi(b.HostPort); port == 0 { // it is empty, 0 or a range
				b.HostPort = number
			}
			ports[spec] = append(ports[spec], b)
		}
	}
	return ports
}

// markCrashed makes a service critical. It gets no probes, because another program may have its port by now, and no
// guard, because a guard is for failures that may be false.
func (s *Service) markCrashed(c *Container) {
	result := &CheckResult{CheckID: containerCheckID(s.ID), Status: catalog.Critical, Output: c.State.describeExit()}
	check := catalog.CheckDefinition{ID: result.CheckID, Name: containerCheckName(c), Told: true, Status: catalog.Critical}
	for _, replaced := range s.Checks {
		check.DeregisterCriticalServiceAfter = cmp.Or(check.DeregisterCriticalServiceAfter, replaced.DeregisterCriticalServiceAfter)
	}

	s.Crashed = true
	s.Guard = &catalog.Guard{}
	s.Health = result
	s.Checks = []catalog.CheckDefinition{check}
}

// describeExit is empty until the engine has given the exit code. A check's first output reaches the catalog at once,
// but a changed one would wait for minutes.
func (s *State) describeExit() string {
	if s.ExitCode == nil {
		return ""
	}

	text := fmt.Sprintf("the container has exited with code %d", *s.ExitCode)
	switch {
	case s.OOMKilled:
		return text + ", because it ran out of memory"
	case s.Error != "":
		return text + ", and cannot be started again: " + s.Error
	}
	return text + ", although nobody has stopped it"
}
