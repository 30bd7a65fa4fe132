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

// Pod is an endpoint of a Service in Kubernetes. Its tags and its weight come from the Service.
type Pod struct {
	Definition
	Status Status
}

// PodService is what the Service in Kubernetes gives to all of its pods.
type PodService struct {
	Tags   []string
	Weight int
}

// instanceOf returns what the manual makes of a Service and a pod. It returns nil if either is deleted.
func instanceOf(service *PodService, pod *Pod) *Definition {
	if service == nil || pod == nil {
		return nil
	}

	instance := pod.Definition
	instance.Tags = append([]string{"k8s"}, service.Tags...)
	instance.Weight = service.Weight
	return &instance
}

// watched is an object in Kubernetes. Nil stands for a deleted one.
type watched[T any] struct {
	stored    *T       // what the API server holds
	delivered fact[*T] // what the writer's watch may have delivered last
}

func (o *watched[T]) store(object *T) {
	o.stored = object
	o.delivered.set(ChangeTime, object)
}

// kubernetes is what the model knows about the copy of the Kubernetes cluster.
type kubernetes struct {
	service watched[PodService]
	pods    map[string]*watched[Pod] // by ID
	apiFrom time.Time                // since when the API server answers; zero while it does not
	settled time.Time                // since when a writer is sure; zero while none is
}

// StartKubernetes says that agents copy an empty Kubernetes cluster.
func (w *World) StartKubernetes() {
	for _, name := range []string{LeaseNode, PodNode} {
		n := w.node(name, Home)
		n.copied = true
		n.row.settle(ChangeTime, NodeRow{Name: name})
	}

	w.kubernetes.pods = map[string]*watched[Pod]{}
	w.APIServer(true)
}

// SetPodService says which Service the API server holds now. Nil deletes it.
func (w *World) SetPodService(service *PodService) {
	k := &w.kubernetes
	for id, pod := range k.pods {
		w.copyPod(id, service, pod.stored)

		for _, older := range pod.delivered.possible(current) {
			if older != pod.stored {
				w.mayOvertake(id, service, older)
			}
		}
	}

	k.service.store(service)
}

// SetPod says which pod the API server holds now. Nil deletes it.
func (w *World) SetPod(id string, pod *Pod) {
	k := &w.kubernetes
	object := entry(k.pods, id)
	w.copyPod(id, k.service.stored, pod)

	for _, older := range k.service.delivered.possible(current) {
		if older != k.service.stored {
			w.mayOvertake(id, older, pod)
		}
	}

	object.store(pod)
}

// copyPod changes an instance from the stored objects to these.
func (w *World) copyPod(id string, service *PodService, pod *Pod) {
	i := entry(w.nodes[PodNode].instances, id)
	was := instanceOf(w.kubernetes.service.stored, w.kubernetes.pods[id].stored)
	now := instanceOf(service, pod)

	if !reflect.DeepEqual(now, was) {
		i.definition.set(ChangeTime, now)
	}
	if now != nil {
		i.status.settle(ChangeTime, pod.Status)
	}
}

// mayOvertake allows an instance, for a moment, whose Service and pod never existed together.
//
// Services and pods arrive over separate watches, and Kubernetes promises no order between them. A change during an
// outage of the API server overtakes nothing, because the writer then waits until all watches are current.
func (w *World) mayOvertake(id string, service *PodService, pod *Pod) {
	mixed := instanceOf(service, pod)
	if mixed == nil || w.kubernetes.apiFrom.IsZero() {
		return
	}

	i := w.nodes[PodNode].instances[id]
	i.definition.tolerate(ChangeTime, mixed)
	i.status.tolerate(ChangeTime, pod.Status)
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

	k.service.delivered.expire(from)
	for _, pod := range k.pods {
		pod.delivered.expire(from)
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
