package state

import (
	"fmt"
	"slices"
	"strings"

	"muster/catalog"
	"muster/catalog/command"
)

// A costlyShape is a command that is built to take long, with the commands that prepare for it. Its job, which is the size
// of the command and of the rows that it must read or write, is proportional to n. Up to 1,000, n stays within the limits.
type costlyShape struct {
	name  string
	build func(n int) (before commands, c command.Command)
}

type commands = []command.Command

var costlyShapes = []costlyShape{
	// Tag rules.
	{"instances with roles of their own", func(n int) (commands, command.Command) {
		return nil, batchOf(n, func(k int) command.Command { return withRoles(onOwnNode(k), fmt.Sprint(k, "-"), true) })
	}},
	{"critical guarded instances with roles of their own", func(n int) (commands, command.Command) {
		return nil, batchOf(n/4, func(k int) command.Command {
			r := withRoles(withBrake(onOwnNode(k), 50), fmt.Sprint(k, "-"), false)
			r.Checks[0].Status = catalog.Critical
			return r
		})
	}},
	{"one more rival for the same roles", func(n int) (commands, command.Command) {
		rival := func(k int) command.Command { return withRoles(onOwnNode(k), "", false) }
		return commands{batchOf(n, rival)}, rival(n)
	}},
	{"the single primary of all roles leaves", func(n int) (commands, command.Command) {
		rival := func(k int) command.Command { return withRoles(onOwnNode(k), "", true) }
		return commands{batchOf(n/4, rival)}, &command.Deregister{Node: "n0"}
	}},
	{"forced primaries", func(n int) (commands, command.Command) {
		rival := func(k int) command.Command { return withRoles(onOwnNode(k), "", true) }
		before := commands{batchOf(n/4, rival), &command.Deregister{Node: "n0"}}
		return before, batchOf(catalog.MaxTagRules, func(k int) command.Command {
			return &command.ForcePrimary{Node: "n1", ID: "i1", Tag: fmt.Sprint("role", k), ServiceIndex: 3}
		})
	}},

	// Large rows.
	{"an instance with many tags", func(n int) (commands, command.Command) {
		r := onSharedNode(0)
		r.Instance.Tags = listOf(40*n, func(k int) string { return fmt.Sprint("t", k) })
		return nil, r
	}},
	{"many checks of an instance with much meta", func(n int) (commands, command.Command) {
		r := withRoles(withBrake(onSharedNode(0), 50), "", false)
		r.Instance.Meta = metaOf(n)
		return commands{r}, manyChecks(n, "i0", catalog.Warning)
	}},
	{"a node with much meta and many instances fails", func(n int) (commands, command.Command) {
		large := &command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1", Meta: metaOf(n)}}
		return commands{crowd(n, plainly), large, manyChecks(1, "", catalog.Passing)}, manyChecks(1, "", catalog.Critical)
	}},

	// A node with many checks.
	{"many checks of a guarded instance", func(n int) (commands, command.Command) {
		return commands{withBrake(onSharedNode(0), 50)}, manyChecks(2*n, "i0", catalog.Warning)
	}},
	{"a new guarded instance gets checks one by one", func(n int) (commands, command.Command) {
		return nil, batchOf(n, func(k int) command.Command {
			r := withBrake(onSharedNode(0), 50)
			r.Checks[0].ID = fmt.Sprint("c", k)
			return r
		})
	}},
	{"many node checks over many instances", func(n int) (commands, command.Command) {
		return commands{crowd(n, plainly)}, manyChecks(n, "", catalog.Warning)
	}},
	{"many node checks over guarded instances", func(n int) (commands, command.Command) {
		return commands{crowd(n/4, braked(50))}, manyChecks(n/4, "", catalog.Warning)
	}},
	{"many node checks over instances with roles", func(n int) (commands, command.Command) {
		rivals := crowd(n/4, func(r *command.Register) *command.Register { return withRoles(r, "", false) })
		return commands{rivals}, manyChecks(n/4, "", catalog.Warning)
	}},
	{"one of many node checks fails", func(n int) (commands, command.Command) {
		return commands{manyChecks(n, "", catalog.Warning), crowd(n, plainly)}, setStatusOf("n", "k0", catalog.Critical)
	}},
	{"a node check flaps over many instances", func(n int) (commands, command.Command) {
		return commands{manyChecks(1, "", catalog.Passing), crowd(n, plainly)}, batchOf(n, func(k int) command.Command {
			return setStatusOf("n", "k0", []catalog.Status{catalog.Critical, catalog.Passing}[k%2])
		})
	}},
	{"a node with many checks and instances leaves", func(n int) (commands, command.Command) {
		return commands{manyChecks(n, "", catalog.Warning), crowd(n, plainly)}, &command.Deregister{Node: "n"}
	}},

	// Brakes and holds.
	{"many instances fail below their brake", func(n int) (commands, command.Command) {
		return commands{crowd(n, braked(99))}, batchOf(n*9/10, func(k int) command.Command {
			return setStatusOf("n", fmt.Sprint("c", k), catalog.Critical)
		})
	}},
	{"a braked node recovers", func(n int) (commands, command.Command) {
		return brakedNode(n), setStatusOf("n", "k0", catalog.Passing)
	}},
	{"a braked node leaves", func(n int) (commands, command.Command) {
		return brakedNode(n), &command.Deregister{Node: "n"}
	}},
	{"a hold on a braked node", func(n int) (commands, command.Command) {
		return brakedNode(n), &command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: "n"}}, Force: true}
	}},
	{"a hold without force beside many node checks", func(n int) (commands, command.Command) {
		before := commands{manyChecks(n, "", catalog.Critical), crowd(n, plainly)}
		return before, &command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Service: "db"}}}
	}},
	{"the hold on a braked node ends", func(n int) (commands, command.Command) {
		return heldNode(n), &command.LiftHold{Selection: catalog.Selection{Node: "n"}}
	}},
	{"many node checks over held instances", func(n int) (commands, command.Command) {
		return heldNode(n / 4), manyChecks(n/4, "", catalog.Critical)
	}},

	// Observers.
	{"many checks that want all observers", func(n int) (commands, command.Command) {
		r := manyChecks(n, "", catalog.Passing)
		r.Own = true
		for _, c := range r.Checks {
			c.Definition = &catalog.CheckDefinition{TCP: "10.0.0.1:80", Observers: n}
		}
		return commands{batchOf(n, observerNode)}, r
	}},
	{"many observations of a crowded node", func(n int) (commands, command.Command) {
		r := manyChecks(1, "", catalog.Passing)
		r.Checks[0].Definition = &catalog.CheckDefinition{TCP: "10.0.0.1:80", Observers: 1}
		return commands{r, observerNode(0), crowd(n, plainly)}, batchOf(n, func(k int) command.Command {
			return &command.Observe{Node: "n", CheckID: "k0", Observer: "n0", Defined: 2, Status: catalog.Passing, Output: fmt.Sprint(k)}
		})
	}},

	// Sessions and keys.
	{"many checks fail beside many sessions", func(n int) (commands, command.Command) {
		sessions := batchOf(4*n, func(k int) command.Command { return sessionNeeding(k, "c0") })
		return commands{onSharedNode(0), sessions}, manyChecks(4*n, "", catalog.Critical)
	}},
	{"a session repeats a check with many tags", func(n int) (commands, command.Command) {
		r := onSharedNode(0)
		r.Instance.Tags = listOf(n, func(k int) string { return fmt.Sprint("t", k) })
		return commands{r}, sessionNeeding(0, slices.Repeat([]string{"c0"}, 4*n)...)
	}},
	{"many sessions end beside tag rules", func(n int) (commands, command.Command) {
		sessions := batchOf(n, func(k int) command.Command { return sessionNeeding(k, "c0") })
		return commands{crowd(n, followingALock), sessions}, setStatusOf("n", "c0", catalog.Critical)
	}},
	{"a session with many locks ends", func(n int) (commands, command.Command) {
		return lockedKeys(n), &command.DestroySession{ID: "s0"}
	}},
	{"many locks are deleted beside tag rules", func(n int) (commands, command.Command) {
		return lockedKeys(n), &command.DeleteKey{Key: []byte("k/"), Tree: true}
	}},
	{"a batch of large keys with an ID", func(n int) (commands, command.Command) {
		return nil, &command.Once{ID: [16]byte{1}, Command: batchOf(command.MaxTxnOps, func(k int) command.Command {
			return &command.SetKey{Key: fmt.Append(nil, strings.Repeat("k/", n), k), Value: make([]byte, 2*n)}
		})}
	}},

	// Transactions.
	{"a transaction reads all keys again and again", func(n int) (commands, command.Command) {
		keys := batchOf(20*n, func(k int) command.Command { return &command.SetKey{Key: fmt.Append(nil, "k/", k)} })
		return commands{keys}, txnOf(command.MaxTxnOps, func(int) command.TxnOp { return kvOp("get-tree", "k/", nil) })
	}},
	{"a transaction deletes trees below many ACL rules", func(n int) (commands, command.Command) {
		return lockedKeys(n), txnOf(command.MaxTxnOps, func(int) command.TxnOp { return kvOp("delete-tree", "k/", nil) })
	}},
	{"a transaction adds node checks over many instances", func(n int) (commands, command.Command) {
		return commands{crowd(n, plainly)}, txnOf(n/8, func(k int) command.TxnOp {
			return command.TxnOp{Check: &command.TxnCheck{Verb: "set", Check: catalog.Check{Node: "n", ID: fmt.Sprint("k", k), Status: catalog.Warning}}}
		})
	}},

	// Each of these four parts must write n rows, so a longer batch costs that much more.
	{"four renames of a crowded node", func(n int) (commands, command.Command) {
		named := func(k int) command.Command {
			return &command.Register{Node: catalog.Node{Name: []string{"m", "n"}[k%2], ID: queryID(1), Address: "10.0.0.1"}}
		}
		return commands{named(1), manyChecks(n/2, "", catalog.Warning), crowd(n/2, braked(50))}, batchOf(4, named)
	}},
	{"four changes of the tags that many checks repeat", func(n int) (commands, command.Command) {
		return commands{onSharedNode(0), manyChecks(n, "i0", catalog.Passing)}, batchOf(4, func(k int) command.Command {
			r := onSharedNode(0)
			r.Instance.Tags = []string{fmt.Sprint("v", k)}
			return r
		})
	}},
	{"four changes of a node check over guarded instances", func(n int) (commands, command.Command) {
		return brakedNode(n), batchOf(4, func(k int) command.Command {
			return setStatusOf("n", "k0", []catalog.Status{catalog.Passing, catalog.Critical}[k%2])
		})
	}},

	// Commands whose size has a low limit.
	{"a batch of coordinates", func(n int) (commands, command.Command) {
		updates := listOf(catalog.MaxCoordinateUpdates, func(k int) catalog.NodeCoordinate {
			return catalog.NodeCoordinate{Node: fmt.Sprint("n", k), Coord: place(float64(k))}
		})
		nodes := batchOf(len(updates), observerNode)
		return commands{nodes}, batchOf(n/20+1, func(int) command.Command { return &command.UpdateCoordinates{Updates: updates} })
	}},
	{"a batch of events with the largest filters", func(n int) (commands, command.Command) {
		const filter = "a{0,1000}b{0,1000}"
		return nil, batchOf(n/8, func(int) command.Command {
			return &command.FireEvent{Name: "e", NodeFilter: filter, ServiceFilter: filter, TagFilter: filter}
		})
	}},
	{"a prepared query among many", func(n int) (commands, command.Command) {
		return commands{batchOf(2*n, namedQuery)}, namedQuery(2 * n)
	}},
	{"a batch deletes prepared queries", func(n int) (commands, command.Command) {
		return commands{batchOf(2*n, namedQuery)}, batchOf(n/8+1, func(k int) command.Command {
			return &command.DeletePreparedQuery{ID: queryID(k)}
		})
	}},
}

func listOf[T any](n int, item func(k int) T) []T {
	list := make([]T, n)
	for k := range list {
		list[k] = item(k)
	}
	return list
}

func batchOf(n int, part func(k int) command.Command) command.Command {
	return &command.Batch{Commands: listOf(n, part)}
}

func txnOf(n int, op func(k int) command.TxnOp) command.Command {
	return &command.Txn{Ops: listOf(n, op)}
}

func metaOf(n int) map[string]string {
	meta := map[string]string{}
	for k := range n {
		meta[fmt.Sprint("m", k)] = "v"
	}
	return meta
}

// onSharedNode registers the instance i<k> of one service on the node n, with the passing check c<k>.
func onSharedNode(k int) *command.Register {
	id := fmt.Sprint("i", k)
	r := instance("n", "10.0.0.1", id, "db", &catalog.Check{ID: fmt.Sprint("c", k), ServiceID: id, Status: catalog.Passing})
	r.SkipNodeUpdate = true
	return r
}

// onOwnNode is onSharedNode on the node n<k>.
func onOwnNode(k int) *command.Register {
	r := onSharedNode(k)
	r.Node.Name = fmt.Sprint("n", k)
	return r
}

// crowd registers n adjusted instances on the node n.
func crowd(n int, adjust func(*command.Register) *command.Register) command.Command {
	return batchOf(n, func(k int) command.Command { return adjust(onSharedNode(k)) })
}

func plainly(r *command.Register) *command.Register { return r }

func braked(percent int) func(*command.Register) *command.Register {
	return func(r *command.Register) *command.Register { return withBrake(r, percent) }
}

func withBrake(r *command.Register, percent int) *command.Register {
	r.Instance.Guard = &catalog.Guard{BrakePercent: percent}
	return r
}

// withRoles gives an instance as many exclusive rules as it may have.
func withRoles(r *command.Register, prefix string, singlePrimary bool) *command.Register {
	r.Instance.TagRules = listOf(catalog.MaxTagRules, func(k int) catalog.TagRule {
		return catalog.TagRule{Tag: fmt.Sprint(prefix, "role", k), Exclusive: true, SinglePrimary: singlePrimary}
	})
	return r
}

func followingALock(r *command.Register) *command.Register {
	r.Instance.TagRules = []catalog.TagRule{{Tag: "leader", Lock: "k/0"}}
	return r
}

// manyChecks registers the checks k0, k1 and so on for an instance of the node n, or for that node.
func manyChecks(n int, owner string, status catalog.Status) *command.Register {
	checks := listOf(n, func(k int) *catalog.Check {
		return &catalog.Check{ID: fmt.Sprint("k", k), ServiceID: owner, Status: status}
	})
	return &command.Register{Node: catalog.Node{Name: "n", Address: "10.0.0.1"}, SkipNodeUpdate: true, Checks: checks}
}

func setStatusOf(node, id string, status catalog.Status) command.Command {
	return &command.SetStatus{Node: node, CheckID: id, Status: status}
}

// brakedNode makes n instances fail together, by the check k0 of their node.
func brakedNode(n int) commands {
	return commands{manyChecks(1, "", catalog.Passing), crowd(n, braked(1)), setStatusOf("n", "k0", catalog.Critical)}
}

func heldNode(n int) commands {
	return append(brakedNode(n), &command.SetHold{Hold: catalog.Hold{Selection: catalog.Selection{Node: "n"}}, Force: true})
}

func observerNode(k int) command.Command {
	node := catalog.Node{Name: fmt.Sprint("n", k), Address: "10.0.0.1", Meta: map[string]string{catalog.MetaObserves: "100"}}
	return &command.Register{Node: node, Checks: []*catalog.Check{{ID: catalog.SerfHealth, Status: catalog.Passing}}}
}

func sessionNeeding(k int, checks ...string) command.Command {
	return &command.CreateSession{Session: catalog.Session{ID: fmt.Sprint("s", k), Node: "n", ServiceChecks: checks, Behavior: catalog.DeleteKeys}}
}

// lockedKeys gives the session s0 n locks, on a node with n instances that follow a lock.
func lockedKeys(n int) commands {
	locks := batchOf(n, func(k int) command.Command { return lock(fmt.Sprint("k/", k), "s0") })
	return commands{crowd(n, followingALock), sessionNeeding(0), locks}
}

func namedQuery(k int) command.Command {
	query := catalog.PreparedQuery{ID: queryID(k), Name: fmt.Sprint("q", k), Service: catalog.ServiceQuery{Service: "db"}}
	return &command.SetPreparedQuery{Query: query}
}
