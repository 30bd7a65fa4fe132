package kubernetes

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/health"
	"muster/catalog/pkg/owndelay/delaytest"
	"muster/catalog/pkg/sockets"
	"muster/catalog/source/kubernetes/kubeapi"
	"muster/contrib/testkit/memnet"
)

// The nodes of these tests are numbered from 1. The last two bytes of a node's addresses are its number.

func nodeV4(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 2, byte(n >> 8), byte(n)}) }
func nodeV6(n int) netip.Addr {
	return netip.AddrFrom16([16]byte{0: 0xfd, 14: byte(n >> 8), 15: byte(n)})
}

func numberedNode(n int, ready string, at ...netip.Addr) *kubeapi.Node {
	node := &kubeapi.Node{Metadata: kubeapi.Metadata{Name: fmt.Sprintf("n%04d", n)}}
	node.Status.Conditions = []kubeapi.NodeCondition{{Type: "DiskPressure", Status: "False"}, {Type: kubeapi.NodeReady, Status: ready}}
	for _, address := range at {
		node.Status.Addresses = append(node.Status.Addresses, kubeapi.NodeAddress{Type: kubeapi.InternalIP, Address: address.String()})
	}
	return node
}

// withNodes returns a cluster whose nodes each have a pod of web.
func (w *world) withNodes(count int) fakeCluster {
	c, slice := w.newCluster("1"), sliceOf("web")
	for n := 1; n <= count; n++ {
		node := numberedNode(n, "True", nodeV4(n))
		w.network.AddHost(nodeV4(n))
		c.Set(node)

		pod := kubeapi.Endpoint{Addresses: []string{fmt.Sprintf("10.1.%d.%d", n>>8, n&255)}, NodeName: node.Metadata.Name}
		slice.Endpoints = append(slice.Endpoints, pod)
	}

	c.Set(slice)
	c.Set(annotated("shop", "web", nil))
	return c
}

// watchNodes starts one agent for such a cluster, and lets it hear from all nodes.
func (w *world) watchNodes(count int) fakeCluster {
	c := w.withNodes(count)
	w.start("a", "prod", c)
	time.Sleep(recovery)
	return c
}

// hide drops the knocks at the nodes for which a function is true.
func (w *world) hide(hidden func(n int) bool) {
	w.network.SetFaults(memnet.Faults{Blocks: func(_ string, _, to netip.AddrPort) bool {
		ip := to.Addr().As16()
		return to.Port() == knockPort && hidden(int(ip[14])<<8|int(ip[15]))
	}})
}

func only(nodes ...int) func(int) bool { return func(n int) bool { return slices.Contains(nodes, n) } }

// lateness describes the late instances of web during an observation.
type lateness struct {
	most        int           // at the same time
	first, last time.Duration // when there was any
	total       time.Duration
}

func (w *world) observe(span time.Duration) (l lateness) {
	const step = 100 * time.Millisecond

	var late int
	var counted uint64 // the version of the catalog
	for passed := step; passed <= span; passed += step {
		time.Sleep(step)
		if version := w.state.Snapshot().Version(); version != counted {
			late = len(w.lateChecks())
			counted = version
		}
		if late == 0 {
			continue
		}

		if l.most == 0 {
			l.first = passed
		}
		l.most = max(l.most, late)
		l.last = passed
		l.total += step
	}
	return l
}

func (w *world) lateChecks() (late []*catalog.Check) {
	for _, e := range w.state.Snapshot().Entries("web") {
		if at := slices.IndexFunc(e.Checks, health.IsLate); at >= 0 {
			late = append(late, e.Checks[at])
		}
	}
	return late
}

// expectLate waits for the three seconds in which a node's death must be found, and compares the number of late instances.
func (w *world) expectLate(want int) {
	w.Helper()
	time.Sleep(3*time.Second - moment)
	if got := len(w.lateChecks()); got != want {
		w.Fatalf("%d instances are late, want %d", got, want)
	}
}

func (w *world) expectNoneLate(span time.Duration) {
	w.Helper()
	if got := w.observe(span); got.most > 0 {
		w.Fatalf("healthy pods were late: %+v", got)
	}
}

// expectDistrusted compares the nodes that doctor would name on any agent.
func (w *world) expectDistrusted(want string) {
	w.Helper()
	got := ""
	for _, note := range w.cluster("prod").report(time.Now()).Notes {
		_, got, _ = strings.Cut(note.Text, ": ")
	}
	if got != want {
		w.Fatalf("the distrusted nodes are %q, want %q", got, want)
	}
}

func TestThePodsOfDeadNodesAreLateUntilTheMinuteEnds(t *testing.T) {
	for _, row := range []struct {
		name   string
		nodes  int
		dead   func(n int) bool
		late   int
		within time.Duration
	}{
		{"one of two, although that is more than a third", 2, only(2), 1, 2600 * time.Millisecond},
		{"one of three", 3, only(2), 1, 2600 * time.Millisecond},
		{"a third", 30, func(n int) bool { return n%3 == 0 }, 10, 2600 * time.Millisecond},
		{"16 of 50", 50, func(n int) bool { return n <= 16 }, 16, 2600 * time.Millisecond},
		{"one of 100", 100, only(77), 1, 3100 * time.Millisecond},
		{"one of 500", 500, only(377), 1, 7100 * time.Millisecond},
	} {
		t.Run(row.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.watchNodes(row.nodes)

				w.hide(row.dead)
				got := w.observe(row.within + graceTime)
				if got.most != row.late || got.first > row.within {
					t.Errorf("got %+v, want %d late pods within %s", got, row.late, row.within)
				}
				if got.total < 55*time.Second || got.total >= time.Minute {
					t.Errorf("the pods were late for %s, want longer than Kubernetes needs, and less than a minute", got.total)
				}
			})
		})
	}
}

func TestAnAgentThatIsCutOffBlamesItself(t *testing.T) {
	for _, row := range []struct {
		name   string
		nodes  int
		hidden func(n int) bool
	}{
		{"from all nodes but its own", 3, only(2, 3)},
		{"from just over a third", 30, func(n int) bool { return n <= 11 }},
		{"from 17 of 60", 60, func(n int) bool { return n <= 17 }},
		{"from one node more than a round has", 51, func(int) bool { return true }},
		{"from half of 500", 500, func(n int) bool { return n%2 == 0 }},
	} {
		t.Run(row.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.watchNodes(row.nodes)

				w.hide(row.hidden)
				w.expectNoneLate(graceTime + recovery)
				w.expectDistrusted("")

				w.hide(only())
				w.expectNoneLate(recovery)

				w.hide(only(2))
				if got := w.observe(recovery); got.most != 1 {
					t.Errorf("a later death is not found: %+v", got)
				}
			})
		})
	}
}

func TestNodesThatVanishWithinASecondAreJudgedTogether(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watchNodes(4)

		w.hide(only(2))
		time.Sleep(900 * time.Millisecond)
		w.hide(only(2, 3, 4))
		w.expectNoneLate(recovery)
	})
}

func TestThreeLostKnocksInARowMeanNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watchNodes(3)

		var knocks atomic.Int32
		w.hide(func(n int) bool { return n == 2 && knocks.Add(1)%4 != 0 })
		w.takeWrites()
		time.Sleep(time.Minute)

		if n := w.takeWrites(); n > 0 {
			t.Errorf("%d rows were written", n)
		}
	})
}

func TestAFirewallThatBlocksThePortFromTheStartCostsNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hide(only(2))
		w.start("a", "prod", w.withNodes(3))
		w.expectNoneLate(5 * time.Minute)
		w.expectDistrusted("")

		w.hide(only(2, 3))
		w.expectLate(1)
	})
}

func TestANodeThatNeverAnswersGetsFewKnocks(t *testing.T) {
	inWorld(t, func(w *world) {
		var knocks atomic.Int32
		w.hide(func(int) bool {
			knocks.Add(1)
			return true
		})
		w.start("a", "prod", w.withNodes(1))
		time.Sleep(time.Minute)

		if got := knocks.Load(); got < 5 || got > 7 {
			t.Errorf("it got %d knocks in a minute, want one in %s", got, unheardPause)
		}
	})
}

func TestARateLimitCostsAtMostAMinuteInAnHour(t *testing.T) {
	for _, period := range []time.Duration{3 * time.Second, 50 * time.Second, 5 * time.Minute} {
		t.Run(fmt.Sprint("one connection in ", period), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.watchNodes(2)

				var admitted time.Time // the network calls the function under its lock
				w.hide(func(n int) bool {
					if n == 2 && time.Since(admitted) >= period {
						admitted = time.Now()
						return false
					}
					return n == 2
				})

				if got := w.observe(time.Hour); got.total == 0 || got.total > time.Minute {
					t.Errorf("the healthy pod was late for %s in an hour", got.total)
				}
				w.expectDistrusted("n0002")
			})
		})
	}
}

func TestDistrustConcernsOneNodeAndEndsAfterAnHour(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watchNodes(3)
		w.hide(only(2))
		time.Sleep(graceTime + 2*time.Second)
		w.expectDistrusted("n0002")

		w.hide(only())
		time.Sleep(recovery)
		w.hide(only(2, 3))
		w.expectLate(1)

		w.hide(only())
		time.Sleep(distrustTime)
		w.expectDistrusted("")
		w.hide(only(2))
		w.expectLate(1)
	})
}

func TestADeathThatKubernetesConfirmsIsNoFalseAlarm(t *testing.T) {
	for name, noticedAfter := range map[string]time.Duration{"in time": 45 * time.Second, "late": 5 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				c := w.watchNodes(3)
				w.hide(only(2))
				time.Sleep(noticedAfter)

				c.Set(numberedNode(2, "Unknown", nodeV4(2)))
				time.Sleep(time.Minute)
				w.expectDistrusted("")

				w.hide(only())
				c.Set(numberedNode(2, "True", nodeV4(2)))
				time.Sleep(recovery)

				w.hide(only(2))
				if got := w.observe(graceTime); got.total < 55*time.Second {
					t.Errorf("the second death does not get the whole minute: %+v", got)
				}
			})
		})
	}
}

func TestANodeThatIsKnownToBeDownDoesNotHideTheNextDeath(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.watchNodes(3)
		w.hide(only(2))
		time.Sleep(40 * time.Second)
		c.Set(numberedNode(2, "Unknown", nodeV4(2)))

		w.hide(only(2, 3))
		w.expectLate(2)
	})
}

// With a single node, the agent cannot tell from the others that the fault is its own.
func TestAStarvedAgentBlamesNoNode(t *testing.T) {
	inWorld(t, func(w *world) {
		process := delaytest.Start(w.T)
		w.adapt = func(a *Agent) { a.OwnDelay = process.Meter }
		w.watchNodes(1)

		var starving sync.WaitGroup
		defer starving.Wait()
		starving.Go(func() { process.Starve(time.Minute, time.Second) })

		w.network.SetFaults(memnet.Faults{Delay: time.Second}) // the answers wait until the agent runs
		w.expectNoneLate(time.Minute)
	})
}

// failingKnocks is a network on which a knock fails at once, while an error is set.
type failingKnocks struct {
	sockets.Network
	err atomic.Pointer[syscall.Errno]
}

func (f *failingKnocks) Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
	if err := f.err.Load(); err != nil && netip.MustParseAddrPort(address).Port() == knockPort {
		return nil, &net.OpError{Op: "dial", Net: network, Err: *err}
	}
	return f.Network.Dial(ctx, d, network, address)
}

func TestOnlyErrorsFromTheNetworkCountAgainstANode(t *testing.T) {
	for err, late := range map[syscall.Errno]int{syscall.EHOSTUNREACH: 1, syscall.ENETUNREACH: 1, syscall.EMFILE: 0, syscall.EPERM: 0} {
		t.Run(err.Error(), func(t *testing.T) {
			inWorld(t, func(w *world) {
				network := new(failingKnocks)
				w.adapt = func(a *Agent) {
					network.Network = a.Network
					a.Network = network
				}
				w.watchNodes(1)

				network.err.Store(&err)
				w.expectLate(late)
			})
		})
	}
}

func TestOldEvidenceMakesNoNodeSilent(t *testing.T) {
	for name, missesBefore := range map[string]int{"an old answer": 0, "old misses": 3} {
		t.Run(name, func(t *testing.T) {
			var call rollCall
			call.update([]peer{{name: "n1", addresses: addresses{v4: nodeV4(1)}}})

			now := time.Unix(0, 0)
			round := func(o outcome) findings {
				now = now.Add(knockTime)
				call.nodes[0].note(o, now)
				return call.judge(now)
			}

			round(answered)
			for range missesBefore {
				round(missed)
			}

			now = now.Add(2 * graceTime) // the agent was frozen
			for range missesOfSilence {
				if found := round(missed); len(found.silent) > 0 {
					t.Fatal("the node is silent")
				}
			}
		})
	}
}

func TestARoundHasAtMostFiftyKnocks(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watchNodes(200)

		var knocks atomic.Int32
		w.hide(func(n int) bool {
			knocks.Add(1)
			return n <= 10
		})
		time.Sleep(20 * knockTime)

		if got := knocks.Load(); got > 20*knocksPerRound {
			t.Errorf("20 rounds had %d knocks", got)
		}
	})
}

func TestTheAddressesOfANode(t *testing.T) {
	for _, row := range []struct {
		name      string
		addresses []netip.Addr
		late      int
	}{
		{"only IPv6", []netip.Addr{nodeV6(2)}, 1},
		{"both families, of which the agent reaches only IPv6", []netip.Addr{nodeV4(9), nodeV6(2)}, 1},
		{"both families, of which the agent reaches only IPv4", []netip.Addr{nodeV6(9), nodeV4(2)}, 1},
		{"link-local, which may be another machine", []netip.Addr{netip.MustParseAddr("169.254.0.2")}, 0},
		{"none", nil, 0},
	} {
		t.Run(row.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.network.AddHost(nodeV6(2))
				w.network.AddHost(netip.MustParseAddr("169.254.0.2"))
				c := w.watchNodes(3)

				c.Set(numberedNode(2, "True", row.addresses...))
				w.expectNoneLate(recovery)

				w.hide(only(2))
				w.expectLate(row.late)
			})
		})
	}
}

func TestWhatEndsASilence(t *testing.T) {
	for name, end := range map[string]func(*world, fakeCluster){
		"an answer":           func(w *world, _ fakeCluster) { w.hide(only()) },
		"another address":     func(_ *world, c fakeCluster) { c.Set(numberedNode(2, "True", nodeV4(9))) },
		"the node's deletion": func(_ *world, c fakeCluster) { c.Delete(numberedNode(2, "True")) },
		"a second silence":    func(w *world, _ fakeCluster) { w.hide(only(2, 3)) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				c := w.watchNodes(3)
				w.hide(only(2))
				w.expectLate(1)

				end(w, c)
				time.Sleep(3*knockTime + moment)
				w.expectNoneLate(recovery)
			})
		})
	}
}

func TestASilenceBeginsAndEndsWithoutTheAPIServer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watchNodes(3).fail("/")

		w.hide(only(2))
		w.expectLate(1)

		w.hide(only())
		w.expectLate(0)
	})
}

func TestAStandbyKnowsThatTheWritersNodeIsSilent(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.withNodes(3)
		first := w.start("a", "prod", c)
		w.start("b", "prod", c)
		time.Sleep(recovery)

		w.hide(only(1))
		first.cutOff.Store(true)
		time.AfterFunc(2*time.Second, func() { w.setCondition("a", health.Dead) })

		w.expectLate(1)
		w.expectLease("b", "")
	})
}

func TestTheInstancesOfASilentNode(t *testing.T) {
	for _, row := range []struct {
		name, spec string
		output     string // of the late check; empty if there is none
	}{
		{"a pod", "{}", "Address 10.1.0.2 is ready, but the node n0002 does not answer on port 8301"},
		{"a node port", "{type: NodePort}", "Node n0002 is ready, but the node n0002 does not answer on port 8301"},
		{"an address that leads to all pods", "{externalIPs: [192.0.2.7]}", ""},
	} {
		t.Run(row.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				service := annotated("shop", "web", nil)
				service.Spec = parse[kubeapi.ServiceSpec](t, row.spec)
				w.watchNodes(3).Set(service)

				w.hide(only(2))
				w.expectLate(min(len(row.output), 1))

				for _, c := range w.lateChecks() {
					if c.Status != catalog.Passing || c.LateCause != catalog.SilentNode || c.Output != row.output {
						t.Errorf("the check is %s with the cause %q and the output %q", c.Status, c.LateCause, c.Output)
					}
				}
			})
		})
	}
}

func TestTheWriterRestoresALostCondition(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watchNodes(3)
		w.hide(only(2))
		w.expectLate(1)

		c := w.lateChecks()[0]
		w.must(&command.SetStatus{Node: c.Node, CheckID: c.ID, Status: c.Status, Output: c.Output})
		w.expectLate(1)
	})
}

func TestASilenceEndsWithoutItsWriter(t *testing.T) {
	die := func(w *world, writer *fakeAgent) {
		writer.cutOff.Store(true)
		w.setCondition("a", health.Dead)
	}

	for _, row := range []struct {
		name   string
		fault  func(*world, fakeCluster, *fakeAgent)
		within time.Duration
	}{
		{"the only agent stops", func(_ *world, _ fakeCluster, writer *fakeAgent) { writer.stop() }, 0},
		{"the writer dies, and the standby cannot take over", func(w *world, c fakeCluster, writer *fakeAgent) {
			w.start("b", "prod", c)
			die(w, writer)
		}, graceTime + 2*scanInterval},
		{"the writer crashes, and cannot list the cluster again", func(w *world, c fakeCluster, writer *fakeAgent) {
			die(w, writer)
			writer.stop()
			w.start("a", "prod", c)
		}, graceTime + 2*scanInterval},
	} {
		t.Run(row.name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				c := w.withNodes(3)
				writer := w.start("a", "prod", c)
				time.Sleep(recovery)

				c.fail("/")
				w.hide(only(2))
				w.expectLate(1)

				row.fault(w, c, writer)
				time.Sleep(row.within)
				w.expectNoneLate(recovery)
			})
		})
	}
}

func TestAStandbyLeavesTheSilencesOfAWorkingWriterAlone(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.watchNodes(3)
		w.start("b", "prod", c)
		c.fail("/") // so the lease lapses
		time.Sleep(recovery)

		w.takeWrites()
		w.hide(only(2))
		time.Sleep(2 * graceTime)

		if n := w.takeWrites(); n != 2 {
			t.Errorf("%d rows were written, want the beginning and the end of one silence", n)
		}
	})
}
