package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/catalog/pkg/wait"
	"muster/dns/client"
)

// ask sends an A query to this agent. It returns an error unless the reply has addresses.
func (a *testAgent) ask(ctx context.Context, name string) (*client.Reply, error) {
	r, err := client.Query(ctx, a.DNSAddrs()[0].String(), name, "A", client.Options{})
	if err != nil {
		return nil, err
	}
	if r.Rcode != "NOERROR" || len(r.Answer) == 0 {
		return r, fmt.Errorf("%s with %d answers, %v", r.Rcode, len(r.Answer), r.EDNS.Errors)
	}
	return r, nil
}

// extended returns the codes of a reply's extended DNS errors, separated by spaces.
func extended(r *client.Reply) string {
	var out []string
	if r != nil && r.EDNS != nil {
		for _, e := range r.EDNS.Errors {
			out = append(out, fmt.Sprint(e.Code))
		}
	}
	return strings.Join(out, " ")
}

// queryLoad queries agents for a name continuously and records failures.
type asker struct {
	t    *testing.T
	name string
	on   map[string]func() // by agent: stops the queries

	mu     sync.Mutex
	asked  map[string]int
	failed []string
}

func newAsker(t *testing.T, name string) *asker {
	return &asker{t: t, name: name, on: map[string]func(){}, asked: map[string]int{}}
}

// begin starts querying the agents.
func (q *asker) begin(agents ...*testAgent) {
	for _, a := range agents {
		ctx, cancel := context.WithCancel(context.Background())
		var asking sync.WaitGroup
		asking.Go(func() {
			for ctx.Err() == nil {
				q.once(ctx, a)
				_ = wait.Sleep(ctx, 2*time.Millisecond)
			}
		})
		end := func() { cancel(); asking.Wait() }
		q.on[a.name] = end
		q.t.Cleanup(end)
	}
}

func (q *asker) once(ctx context.Context, a *testAgent) {
	_, err := a.ask(ctx, q.name)
	if ctx.Err() != nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.asked[a.name]++
	if err != nil {
		q.failed = append(q.failed, a.name+": "+err.Error())
	}
}

// end stops querying agents that are about to stop.
func (q *asker) end(agents ...*testAgent) {
	for _, a := range agents {
		q.on[a.name]()
		delete(q.on, a.name)
	}
}

// count returns how many queries an agent has received.
func (q *asker) count(name string) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.asked[name]
}

// more waits until each agent has received 20 more queries.
func (q *asker) more(agents ...*testAgent) {
	q.t.Helper()
	for _, a := range agents {
		before := q.count(a.name)
		q.wait(func() bool { return q.count(a.name) >= before+20 }, a.name)
	}
}

func (q *asker) wait(done func() bool, who string) {
	q.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !done(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			q.t.Fatalf("%s is not asked", who)
		}
	}
}

// requireNoFailures stops all queries, and fails the test if any of them failed.
func (q *asker) verdict() {
	q.t.Helper()
	for _, end := range q.on {
		end()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	total := 0
	for _, n := range q.asked {
		total += n
	}
	q.t.Logf("%d questions, %d failed", total, len(q.failed))
	if total == 0 {
		q.t.Error("nobody was asked")
	}
	const told = 20
	for _, f := range q.failed[:min(told, len(q.failed))] {
		q.t.Error(f)
	}
}
