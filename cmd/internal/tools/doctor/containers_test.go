package doctor

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"muster/catalog/api"
)

func TestWhatDoctorSaysOfContainers(t *testing.T) {
	ofEngine := func(name, private string) []Finding {
		return evaluateSources([]api.AgentSource{{Kind: "containers", Name: name, Current: true, PrivatePorts: private}})
	}

	for _, tc := range []struct {
		name  string
		found []Finding
		level Level
		want  string
	}{
		{"Docker", ofEngine("docker", ""), OK, "Podman's containers are not registered"},
		{"Podman", ofEngine("podman", ""), OK, "Rootless containers"},
		{"a port is left out", ofEngine("docker", "db:5432/tcp"), Warn, "db:5432/tcp. If a program on this host"},
		{"one is registered", evaluateRegisteredPrivatePorts("h:db:5432 at 127.0.0.1:5432"), Warn, "cannot reach them: h:db:5432"},
	} {
		last := tc.found[len(tc.found)-1]
		if last.Level != tc.level || !strings.Contains(last.String(), tc.want) {
			t.Errorf("%s: %v %q, want %v with %q", tc.name, last.Level, last, tc.level, tc.want)
		}
	}
}

func TestStoppedContainersAreNoCriticalChecks(t *testing.T) {
	checks := map[string]api.HealthCheck{"of the node": {}, "of web": {ServiceID: "web"}, "of a stopped one": {ServiceID: "h:db:5432"}}
	dropStoppedContainers(checks, map[string]api.AgentService{"web": {}})

	if got, want := slices.Sorted(maps.Keys(checks)), []string{"of the node", "of web"}; !slices.Equal(got, want) {
		t.Errorf("doctor counts the checks %q, want %q", got, want)
	}
}
