package catalog

import "strings"

// Resources are the units of blocking queries. Each has one row in the versions table and one watch channel, however
// many rows a result holds.
const (
	resNodes          = "nodes"        // any node row
	resServiceList    = "service-list" // names and tags of services
	resChecks         = "checks"       // any check row
	resNodeGone       = "gone/node"    // last removal of a node
	resServiceGone    = "gone/service" // last removal of a service's last instance
	resTombstoneFloor = "gone/key"     // newest deletion whose tombstone was dropped
	resOnceFloor      = "gone/once"    // newest outcome of a Once that was dropped
	resBrakes         = "brakes"       // any brake
	resEvents         = "events"       // any event
	resEventFloor     = "gone/event"   // newest event that was dropped
	resQueries        = "queries"      // any prepared query
	nodePrefix        = "node/"        // + folded name: node, its instances, its checks
	servicePrefix     = "service/"     // + folded name: instances, their checks, their nodes and those nodes' checks
)

// Resources of coordinates. They are separate, so that a moved coordinate wakes no watcher of a node or service.
const (
	resCoordinates    = "coordinates"     // any of them
	resCoordinateGone = "gone/coordinate" // last removal of one
)

func resCoordinate(node string) string { return "coordinate/" + Fold(node) + "\x00" }

// Resources of sessions. They share a prefix, which keeps them out of the feed.
const (
	sessionPrefix  = "session"
	resSessions    = "sessions"      // any session
	resSessionGone = "sessions-gone" // last end of a session
)

func resSession(id string) string      { return "session/" + id }
func resSessionsOn(node string) string { return "sessions-on/" + Fold(node) + "\x00" }

// inFeed reports whether followers hold a resource.
func inFeed(resource string) bool {
	return resource != resTombstoneFloor && resource != resOnceFloor && resource != resTSIGKeys && !strings.HasPrefix(resource, sessionPrefix)
}

func resNode(name string) string    { return nodePrefix + Fold(name) + "\x00" }
func resService(name string) string { return servicePrefix + Fold(name) + "\x00" }

// touchNode records a change that affects all of a node's instances: its address, its meta or its own checks.
func (t *tx) touchNode(node string) {
	t.touch(resNode(node))
	seen := map[string]bool{}
	for i := range t.instances.rows(byID, instancesOn(node)) {
		if r := resService(i.Name); !seen[r] {
			seen[r] = true
			t.touch(r)
		}
	}
}

// dropResource deletes a resource's row and touches the gone resource instead. A reader of the deleted resource thus
// still sees its index rise.
func (t *tx) dropResource(resource, gone string) {
	if v := t.version(resource); v != nil {
		remove(t, &t.versions, v)
	}
	t.touch(gone)
}
