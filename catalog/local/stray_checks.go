package local

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/state"
)

// A service's file often has its host's address in a check, and is then copied to a second host. That instance stays in
// DNS when it dies, and leaves when the first one does. Nothing fails until then, so `why` and `doctor` point it out.

// StrayChecks finds the instances of this node whose health checks probe only other instances of their service. It
// returns one such target for each, by service ID. An empty service means all.
func (s *Store) StrayChecks(snap *state.Snapshot, service string) map[string]string {
	node := s.cfg.Node()
	placesByService := map[string]places{}
	stray := map[string]string{}

	for _, i := range s.Instances() {
		if service != "" && !catalog.EqualFold(i.Name, service) {
			continue
		}

		own := placeOf(cmp.Or(i.Address, node.Address), i.Port, &node)
		targets := s.writtenTargets(i.ID, &node)
		if len(targets) == 0 || slices.Contains(targets, own) {
			continue
		}

		if placesByService[i.Name] == nil {
			placesByService[i.Name] = placesOf(snap, i.Name)
		}
		mayBeOwn := func(target place) bool { return !placesByService[i.Name].hasOther(target, own, &node) }
		if !slices.ContainsFunc(targets, mayBeOwn) {
			stray[i.ID] = slices.MinFunc(targets, comparePlaces).String()
		}
	}

	return stray
}

// writtenTargets returns what the network checks of an instance probe. It returns nil if any check judges the instance
// itself. A script is taken to do so, unless it names one of those targets.
func (s *Store) writtenTargets(serviceID string, node *catalog.Node) []place {
	s.mu.Lock()
	defer s.mu.Unlock()

	var targets []place
	var scripts []string
	for _, row := range s.checksOf(serviceID) {
		def := &s.states[row.ID].check.def
		host, port, isWritten := def.Destination()

		switch kind := def.Kind(); {
		case isWritten:
			targets = append(targets, placeOf(host, port, node))
		case kind == catalog.KindScript:
			scripts = append(scripts, strings.Join(def.Args, " "))
		case def.FollowsService(), kind == catalog.KindTTL, kind == catalog.KindOSService, kind == catalog.KindContainer:
			return nil
		}
	}

	for _, script := range scripts {
		if !slices.ContainsFunc(targets, func(t place) bool { return strings.Contains(script, t.host) }) {
			return nil
		}
	}
	return targets
}

// place is a host with a port. The port 0 stands for any.
type place struct {
	host string
	port int
}

// placeOf returns one spelling for each place. Loopback and the node's name mean the node's address.
func placeOf(host string, port int, node *catalog.Node) place {
	ip, err := netip.ParseAddr(host)

	switch {
	case host == "", host == "localhost", catalog.EqualFold(host, node.Name):
		host = node.Address
	case host == "127.0.0.1", ip == netip.IPv6Loopback(), ip.IsUnspecified():
		host = node.Address
	case err == nil:
		host = ip.Unmap().String()
	}
	return place{strings.ToLower(host), port}
}

func (p place) String() string {
	if p.port == 0 {
		return p.host
	}
	return net.JoinHostPort(p.host, strconv.Itoa(p.port))
}

func comparePlaces(a, b place) int { return strings.Compare(a.String(), b.String()) }

// places holds where the instances of a service are.
type places map[place]bool

func placesOf(snap *state.Snapshot, service string) places {
	all := places{}
	for _, i := range snap.InstancesOf(service) {
		at := placeOf(i.Address, i.Port, snap.Node(i.Node))
		all[at] = true
		all[place{host: at.host}] = true

		if i.Address == "" {
			all[place{host: strings.ToLower(i.Node)}] = true
		}
	}
	return all
}

// hasOther reports whether a target is another instance than the one at own. On another host any port counts, because
// many programs report their health on a second one.
func (all places) hasOther(target, own place, node *catalog.Node) bool {
	if target.host == own.host || target.host == node.Address {
		return target.port != 0 && all[target]
	}
	return all[place{host: target.host}]
}
