package switchover

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"muster/catalog/client"
)

// readMuster returns what muster has on Consul's ports, or nil if it does not answer there.
func (s *Switch) readMuster(ctx context.Context, rec *record) *registrations {
	muster, err := s.System.Connect(rec.ConsulAddr, musterUnit, s.MusterToken)
	if err != nil {
		return nil
	}
	defer muster.Close()

	r, err := readAgent(ctx, muster)
	if err != nil {
		return nil
	}
	return &r
}

// listChanges names what has changed while muster ran, because Consul has come back as it was at the move.
func (s *Switch) listChanges(ctx context.Context, api *client.Client, muster registrations) {
	// A token without any rights gets empty lists instead of an error.
	err := api.SelfAs(ctx, &struct{}{})
	var consul registrations
	if err == nil {
		consul, err = readAgent(ctx, api)
	}
	if err != nil {
		s.say("Note: it is not known whether Consul has all services, because its agent cannot be read: %v.", err)
		s.say("  muster had: %s", strings.Join(slices.Sorted(maps.Keys(muster.Services)), ", "))
		return
	}

	for _, f := range changedServices(consul, muster, "muster") {
		s.say("Left for you: %s. Register it again.", f.Text)
	}
	for _, what := range onlyIn(muster, consul) {
		s.say("Left for you: muster had %s, but Consul does not. If you need it, register it with Consul.", what)
	}
	for _, what := range onlyIn(consul, muster) {
		s.say("Left for you: Consul has %s, but muster did not. If it was removed since the move, remove it again.", what)
	}
}

// onlyIn names the services and checks that the other side lacks. A service stands for its checks.
func onlyIn(one, other registrations) []string {
	var names []string
	for _, id := range slices.Sorted(maps.Keys(one.Services)) {
		if _, exists := other.Services[id]; !exists {
			names = append(names, fmt.Sprintf("service %q", id))
		}
	}

	for _, id := range slices.Sorted(maps.Keys(one.Checks)) {
		owner := one.Checks[id].ServiceID
		_, hasOwner := other.Services[owner]
		if _, exists := other.Checks[id]; !exists && (owner == "" || hasOwner) {
			names = append(names, fmt.Sprintf("check %q", id))
		}
	}
	return names
}
