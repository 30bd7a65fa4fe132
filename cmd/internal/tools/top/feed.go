package top

import (
	"context"
	"slices"
	"sync"
	"time"

	"muster/catalog/api"
	"muster/catalog/client"
	"muster/catalog/pkg/wait"
)

// Agent is the part of [client.Client] that top uses.
type Agent interface {
	Self(context.Context) (*api.AgentSelf, error)
	Metrics(context.Context) ([]byte, error)
	Members(ctx context.Context, wan bool, filter string) ([]api.AgentMember, error)
	RaftConfiguration(context.Context, client.Query) (*api.RaftConfiguration, error)
	NodeInfos(context.Context, client.Query) ([]api.NodeInfo, error)
	DNSExceptions(context.Context) (*api.DNSExceptions, error)
	// Changes calls take for each message of the change stream after since. It returns the error that ended the stream.
	Changes(ctx context.Context, since client.Place, take func(client.Change) error) error
}

const (
	sampleTimeout = 5 * time.Second
	raftTimeout   = time.Second            // for the part of a sample that needs a server
	minRetryDelay = 250 * time.Millisecond // doubles with each failure
	maxRetryDelay = 5 * time.Second
	batchDelay    = 100 * time.Millisecond // messages within this time are sent as one batch
)

// Feed reads from an agent and produces the messages for a Model.
type Feed struct {
	agent    Agent
	interval time.Duration
	messages chan any

	mu           sync.Mutex
	reload       bool               // the next stream starts with a full read
	cancelStream context.CancelFunc // ends the current stream
}

// NewFeed returns a feed that samples the agent's metrics at the given interval.
func NewFeed(agent Agent, interval time.Duration) *Feed {
	return &Feed{agent: agent, interval: interval, messages: make(chan any, 64)}
}

// Run reads from the agent until ctx ends. It calls send with each message, always from the same goroutine.
func (f *Feed) Run(ctx context.Context, send func(any)) {
	var parts sync.WaitGroup
	parts.Go(func() { f.follow(ctx) })
	parts.Go(func() { f.poll(ctx) })
	f.forward(ctx, send)
	parts.Wait()
}

// Reload makes the feed read the whole catalog again. It is safe for concurrent use.
func (f *Feed) Reload() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reload = true
	if f.cancelStream != nil {
		f.cancelStream()
	}
}

func (f *Feed) enqueue(ctx context.Context, message any) {
	select {
	case f.messages <- message:
	case <-ctx.Done():
	}
}

// forward sends queued messages in batches, so that the screen is not redrawn for each one.
func (f *Feed) forward(ctx context.Context, send func(any)) {
	second := time.NewTicker(time.Second)
	defer second.Stop()
	send(Clock{time.Now()})
	var batch Batch
	var flush <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case message := <-f.messages:
			if batch = append(batch, message); flush == nil {
				flush = time.After(batchDelay)
			}
		case <-flush:
			send(append(batch, Clock{time.Now()}))
			batch, flush = nil, nil
		case now := <-second.C:
			send(Clock{now})
		}
	}
}

// follow reads the change stream. After a failure it resumes from the last position.
func (f *Feed) follow(ctx context.Context) {
	var since client.Place
	backoff := wait.Backoff{Min: minRetryDelay, Max: maxRetryDelay}
	for ctx.Err() == nil {
		stream, cancel := context.WithCancel(ctx)
		f.mu.Lock()
		if f.reload {
			f.reload, since = false, client.Place{}
		}
		f.cancelStream = cancel
		f.mu.Unlock()
		connected := false
		err := f.agent.Changes(stream, since, func(c client.Change) error {
			if err := f.handleChange(stream, c, connected); err != nil {
				return err
			}
			connected = true
			backoff.Reset()
			if c.Event != "" {
				since = c.At // the index can go down when the catalog is replaced
			}
			since.Index = max(c.At.Index, since.Index)
			return nil
		})
		cancelled := stream.Err() != nil
		cancel()
		if cancelled {
			continue
		}
		f.enqueue(ctx, Disconnected{time.Now(), err})
		_ = wait.Sleep(ctx, backoff.Next()) // the loop ends with ctx
	}
}

// handleChange queues a message of the stream. The first message of a stream also reports the connection.
func (f *Feed) handleChange(ctx context.Context, c client.Change, connected bool) error {
	switch c.Event {
	case "begin", "reset":
		// This read and the changes that wait in the stream together give the complete state.
		nodes, err := f.agent.NodeInfos(ctx, client.Query{Stale: true})
		if err != nil {
			return err
		}
		f.enqueue(ctx, Loaded{time.Now(), nodes})
		return nil
	}
	if !connected {
		f.enqueue(ctx, Connected{})
	}
	if c.Event == "change" {
		f.enqueue(ctx, Changed{time.Now(), c.Change})
	}
	return nil
}

// poll samples the agent's metrics. It backs off while that fails.
func (f *Feed) poll(ctx context.Context) {
	backoff := wait.Backoff{Min: 2 * f.interval, Max: max(f.interval, maxRetryDelay)}
	for ctx.Err() == nil {
		began := time.Now()
		s := TakeSample(ctx, f.agent)
		if ctx.Err() != nil {
			return
		}
		f.enqueue(ctx, s)
		delay := f.interval
		if s.Err == nil {
			backoff.Reset()
		} else {
			delay = backoff.Next()
		}
		_ = wait.Sleep(ctx, delay-time.Since(began)) // the loop ends with ctx
	}
}

// TakeSample reads the agent's status and metrics once. The sample's Err is set if the agent did not answer.
func TakeSample(ctx context.Context, agent Agent) Sample {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	self, err := agent.Self(ctx)
	if err != nil {
		return Sample{At: time.Now(), Err: err}
	}
	text, err := agent.Metrics(ctx)
	s := Sample{At: time.Now(), Self: self, Err: err}
	if err == nil {
		s.Metrics, s.Err = ParseMetrics(text)
	}
	if s.Metrics.Failed > 0 {
		s.FailedServers, s.Err = failedServers(ctx, agent)
	}
	if s.Err == nil {
		s.Exceptions, s.Err = dnsExceptions(ctx, agent)
	}

	ctx, cancel = context.WithTimeout(ctx, raftTimeout)
	defer cancel()
	if raft, err := agent.RaftConfiguration(ctx, client.Query{Stale: true}); err == nil { // the sample is valid even if no server is reachable
		s.Raft = raft
	}
	return s
}

// failedServers returns the sorted names of the servers that the agent holds to be failed.
func failedServers(ctx context.Context, agent Agent) ([]string, error) {
	servers, err := agent.Members(ctx, false, `Tags.role == "consul"`)
	var names []string
	for _, m := range servers {
		if api.MemberStatus(m.Status) == api.MemberFailed {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names, err
}
