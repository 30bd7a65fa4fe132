package model

import (
	"reflect"
	"time"
)

// The nodes that the copy of the Kubernetes cluster creates in Home. They have no address.
const PodNode, LeaseNode = "k8s-prod", "k8s-prod.lease"

// The longest waits of an agent that copies Kubernetes, before it tries again.
const (
	WriteRetryTime = 7 * time.Second  // after a write has failed
	WatchRetryTime = 11 * time.Second // after it has lost the API server
)

// Pod is an endpoint of a Service in Kubernetes.
type Pod struct {
	*Definition
	Status Status
}

// kubernetes is what the model knows about the copy of the Kubernetes cluster.
type kubernetes struct {
	pods    map[string]Pod // by ID
	apiFrom time.Time      // since when the API server answers; zero while it does not
	settled time.Time      // since when a writer is sure; zero while none is
}

// Pods says what the API server holds now, by ID.
func (w *World) Pods(all map[string]Pod) {
	for _, name := range []string{LeaseNode, PodNode} {
		n := w.node(name, Home)
		n.copied = true
		n.row.settle(ChangeTime, NodeRow{Name: name})
	}
	instances := w.nodes[PodNode].instances
	for id := range all {
		entry(instances, id)
	}
	for id, i := range instances {
		was, now := w.kubernetes.pods[id], all[id]
		if !reflect.DeepEqual(now.Definition, was.Definition) {
			i.definition.set(ChangeTime, now.Definition)
		}
		if now.Definition != nil {
			i.status.settle(ChangeTime, now.Status)
		}
	}
	w.kubernetes.pods = all
}

// APIServer says that the API server has begun or ceased to answer.
func (w *World) APIServer(answers bool) {
	if w.kubernetes.apiFrom = (time.Time{}); answers {
		w.kubernetes.apiFrom = time.Now()
	}
}

// hasWriter reports whether one of the agents that copy is current, and the leader knows that the stopped ones are dead.
func (w *World) hasWriter() (sure bool) {
	for _, h := range w.hosts {
		if !h.CopiesPods {
			continue
		}
		runs := !h.started.IsZero()
		if runs != h.current || !h.up.is(current, runs) {
			return false
		}
		sure = sure || runs
	}
	return sure
}

// advancePods expires the facts of the copy. Without a writer or the API server, its rows stay as they are.
func (w *World) advancePods() {
	k := &w.kubernetes
	if !w.Calm() || !w.hasWriter() {
		k.settled = time.Time{}
		return
	}
	if k.settled.IsZero() {
		k.settled = time.Now()
	}
	if k.apiFrom.IsZero() {
		return
	}
	from := later(k.settled, later(w.calmFrom.Add(WriteRetryTime), k.apiFrom.Add(WatchRetryTime)))
	for _, f := range w.copiedFacts() {
		f.expire(from)
	}
}

func (w *World) copiedFacts() (all []anyFact) {
	for _, n := range w.nodes {
		if n.copied {
			all = append(all, n.facts()...)
		}
	}
	return all
}

// PodsKnown reports whether all agents must have what the API server holds.
func (w *World) PodsKnown() bool {
	for _, n := range w.nodes {
		for _, i := range n.instances {
			if n.copied && len(i.definition.possible(current))*len(i.status.possible(current)) > 1 {
				return false
			}
		}
	}
	return true
}
