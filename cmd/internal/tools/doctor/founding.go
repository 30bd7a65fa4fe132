package doctor

import (
	"slices"
	"strconv"

	"muster/catalog/api"
	"muster/cmd/internal/terminal"
)

// foundingFacts describes the servers that an agent without a leader knows.
type foundingFacts struct {
	empty   []string // they run with a data directory, and belong to no cluster
	numbers []int    // their different values of bootstrap_expect
	dev     []string // they run with -dev, and belong to no cluster
	running bool     // a server with data runs
	absent  []string // they have data, and do not run
}

func foundingFactsOf(members []api.AgentMember) (f foundingFacts) {
	for _, m := range members {
		alive := api.MemberStatus(m.Status) == api.MemberAlive
		hasData := m.Tags[api.TagEmpty] == ""

		switch {
		case m.Tags["role"] != "consul":
		case hasData && alive:
			f.running = true
		case hasData:
			f.absent = append(f.absent, m.Name)
		case !alive:
		case isDev(m):
			f.dev = append(f.dev, m.Name)
		default:
			f.empty = append(f.empty, m.Name)
			if n, err := strconv.Atoi(m.Tags["expect"]); err == nil && !slices.Contains(f.numbers, n) {
				f.numbers = append(f.numbers, n)
			}
		}
	}

	slices.Sort(f.numbers)
	return f
}

func isDev(m api.AgentMember) bool { return m.Tags[api.TagDev] != "" }

// waits reports whether servers run, and none of them belongs to a cluster.
func (f foundingFacts) waits() bool { return !f.running && len(f.empty)+len(f.dev) > 0 }

// evaluate says why the servers have not founded a cluster.
func (f foundingFacts) evaluate() []Finding {
	const none = "there is no cluster yet: "

	switch {
	case len(f.absent) > 0:
		return fail("start those servers. To give their data up, run `muster force-leave -prune NODE` for each",
			"there is no leader: the running servers are empty, and the data is at %s", shortList(f.absent))
	case len(f.empty) == 0:
		return fail("start the agents at those addresses, or remove them from -join. The servers' logs name them",
			none+"the -dev servers wait until all their join addresses answer")
	case len(f.numbers) == 0:
		return fail("start the server that has it, or set it to the number of servers. If a cluster exists, check retry_join",
			none+"bootstrap_expect is set on none of %s", shortList(f.empty))
	case len(f.numbers) > 1:
		return fail("use one number on all servers that have the key", none+"the servers differ in bootstrap_expect: %v", f.numbers)
	case len(f.empty) < f.numbers[0]:
		return fail("if this server was rebuilt, run `muster join ADDRESS` with a server of its cluster. "+
			"Otherwise start the others, and check their retry_join and port 8301",
			none+"bootstrap_expect is %d, and this agent knows %s (%s)", f.numbers[0], terminal.Count(len(f.empty), "server"), shortList(f.empty))
	}

	return fail("make sure that they reach each other on port 8300",
		none+"enough servers have met (%s), but they have not agreed", shortList(f.empty))
}

// devRejoinRemedy explains how two clusters of -dev servers become one.
const devRejoinRemedy = "keep a group that has a leader. On each other server, save what you need with `muster kv export -stale`, " +
	"and restart it with -join and an address of that group. Without -join, every start of a -dev server makes a new cluster"

// liveServersByKind returns the names of the running servers with -dev, and of those with a data directory.
func liveServersByKind(members []api.AgentMember) (dev, durable []string) {
	for _, m := range members {
		switch {
		case m.Tags["role"] != "consul", api.MemberStatus(m.Status) != api.MemberAlive:
		case isDev(m):
			dev = append(dev, m.Name)
		default:
			durable = append(durable, m.Name)
		}
	}

	return dev, durable
}

// evaluateDevServers warns if -dev servers run beside servers with a data directory.
func evaluateDevServers(members []api.AgentMember) []Finding {
	dev, durable := liveServersByKind(members)
	if len(dev) == 0 || len(durable) == 0 {
		return nil
	}

	return warn("start all servers with -dev, or none",
		"servers with -dev (%s) never vote beside servers with a data directory (%s)", shortList(dev), shortList(durable))
}
