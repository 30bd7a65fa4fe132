package services

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"muster/catalog"
	"muster/catalog/client"
)

// targetUsage says in a flag's usage what -service takes.
const targetUsage = "the instance with this `ID`, or else all of this host's instances with this name,"

// target is what -service selects at an agent. A script cannot know the IDs that containers and Nomad give their
// instances, so the flag also takes a service's name.
type target struct {
	text string   // of the flag. It is empty for the node
	ids  []string // sorted. For the node, that is one empty ID, as in the agent's API
}

func (s target) isNode() bool { return s.text == "" }

func (s target) has(id string) bool { return slices.Contains(s.ids, id) }

// subject names the target at the start of a sentence.
func (s target) subject() string {
	if s.isNode() {
		return "The node"
	}
	return fmt.Sprintf("Service %q", s.text)
}

// findTarget returns the instance that has a text as its ID, or else those that have it as their name. A stopped
// container counts while it is in maintenance.
//
// If nothing matches, or the agent does not show its instances, the text is taken for an ID. The request that follows
// then says what is wrong with it. Like [lastInstanceWarnings], this fails only if it gets no connection.
func findTarget(ctx context.Context, agent *client.Client, text string) (target, error) {
	asID := target{text: text, ids: []string{text}}
	if text == "" {
		return asID, nil
	}

	var connected atomic.Bool
	ctx, cancel := withTimeoutOnceConnected(ctx, targetTimeout, &connected)
	defer cancel()

	names, err := namesByID(ctx, agent, text)
	if isUnusual(err) && !connected.Load() {
		return target{}, err
	}
	if _, isID := names[text]; isID {
		return asID, nil
	}

	byName := target{text: text}
	for id, name := range names {
		if catalog.EqualFold(name, text) {
			byName.ids = append(byName.ids, id)
		}
	}
	if len(byName.ids) == 0 {
		return asID, nil
	}

	slices.Sort(byName.ids)
	return byName, nil
}

// namesByID returns the names of an agent's instances. It may leave all others out if one has the wanted ID.
func namesByID(ctx context.Context, agent *client.Client, wanted string) (map[string]string, error) {
	own, err := agent.AgentService(ctx, wanted)
	if err == nil {
		return map[string]string{wanted: own.Service}, nil
	}
	if !client.IsNotFound(err) {
		return nil, err
	}

	instances, err := agent.AgentServices(ctx, client.Query{})
	if err != nil {
		return nil, err
	}
	checks, err := agent.AgentChecks(ctx, client.Query{})
	if err != nil {
		return nil, err
	}

	names := map[string]string{}
	for _, k := range checks { // the maintenance of a stopped container has no instance
		names[k.ServiceID] = k.ServiceName
	}
	for id, i := range instances {
		names[id] = i.Service
	}
	return names, nil
}
