package kubeapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"muster/catalog/pkg/wait"
)

// A Listener receives the objects of one resource. It owns them, and must not block.
type Listener[T any] interface {
	// Keep removes what the listener does not need from an object, and reports whether it needs the object at all. Every
	// object passes through it first, so that a long list takes little memory.
	Keep(*T) bool
	// Replace delivers a complete list, and the UID of the cluster that it and the following changes come from.
	Replace(cluster string, all []*T)
	// Set delivers a new or changed object, and Delete a deleted one.
	Set(*T)
	Delete(*T)
	// Watching gets nil when changes arrive as they happen, and otherwise the reason why they do not.
	Watching(error)
	// Paused says that a watch has ended, which need not be a failure. Changes are late until the next Watching(nil).
	Paused()
	// Confirmed says that a request has just reached the server's storage. Only this call may overlap with the others.
	Confirmed()
}

const (
	pageSize    = 250
	pageTimeout = time.Minute
	// maxWatchTime is the longest time after which the server is asked to end a watch.
	maxWatchTime = 10 * time.Minute
	// stableWatch is how long a watch must last to count as working.
	stableWatch = 5 * time.Second
	// probeInterval is the time between two reads from the storage during a watch.
	probeInterval = 10 * time.Second
	// probeTimeout limits such a read. It gives an overloaded server the time to refuse a queued request.
	probeTimeout = 20 * time.Second
)

// Follow lists a resource and then watches it, until ctx ends.
//
// After a failure it lists again. A watch from the old version would replay old states, and the listener could not tell
// when it has caught up.
func Follow[T any](ctx context.Context, c *Client, r Resource, to Listener[T]) {
	f := follower[T]{client: c, resource: r, to: to, backoff: wait.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}}
	for {
		err := f.listAndWatch(ctx)
		if ctx.Err() != nil {
			return
		}
		// Status 410 means that the server has forgotten the version. That is routine, unless it repeats.
		f.failures++
		if !hasStatus(err, http.StatusGone) || f.failures > 1 {
			to.Watching(err)
		}
		if wait.Sleep(ctx, f.backoff.Next()) != nil {
			return
		}
	}
}

type follower[T any] struct {
	client   *Client
	resource Resource
	to       Listener[T]

	cluster  string // UID at the last list
	version  string // of the last list, change or bookmark
	failures int    // since the last stable watch
	backoff  wait.Backoff
}

// listAndWatch returns at the first failure.
func (f *follower[T]) listAndWatch(ctx context.Context) error {
	if err := f.list(ctx); err != nil {
		return fmt.Errorf("list %s: %w", f.resource.Name, err)
	}
	for {
		f.to.Confirmed() // by the list, or by checkCluster
		began := time.Now()
		err := f.watch(ctx)
		if time.Since(began) >= stableWatch {
			f.failures = 0
			f.backoff.Reset()
		} else if err == nil { // a server that ends every watch at once must not cause a busy loop
			err = wait.Sleep(ctx, min(f.backoff.Next(), time.Second))
		}
		if err == nil {
			err = f.checkCluster(ctx)
		}
		if err != nil {
			return fmt.Errorf("watch %s: %w", f.resource.Name, err)
		}
	}
}

var errOtherCluster = errors.New("the kubeconfig now leads to another cluster")

// checkCluster returns an error unless the next watch reaches the cluster of the last list. Each request reads the
// kubeconfig again, and its context or its server's address may have changed.
func (f *follower[T]) checkCluster(ctx context.Context) error {
	uid, err := f.client.clusterUID(ctx)
	if err == nil && uid != f.cluster {
		err = errOtherCluster
	}
	return err
}

func (c *Client) clusterUID(ctx context.Context) (string, error) {
	p, err := readPage[Namespace](ctx, c, SystemNamespace, url.Values{})
	if err != nil {
		return "", fmt.Errorf("identify the cluster: %w", err)
	}
	if len(p.Items) != 1 || p.Items[0] == nil {
		return "", errors.New("the cluster has no namespace kube-system")
	}
	return p.Items[0].Metadata.UID, nil
}

// page is a part of a list.
type page[T any] struct {
	Metadata struct {
		ResourceVersion string `json:"resourceVersion"`
		Continue        string `json:"continue"`
	} `json:"metadata"`
	Items []*T `json:"items"`
}

// list reads all pages. It names no version, so that the server returns its newest state.
func (f *follower[T]) list(ctx context.Context) error {
	var all []*T
	for query := (url.Values{"limit": {strconv.Itoa(pageSize)}}); ; {
		p, err := readPage[T](ctx, f.client, f.resource, query)
		if err != nil {
			return err
		}
		for _, item := range p.Items {
			if item != nil && f.to.Keep(item) {
				all = append(all, item)
			}
		}
		if p.Metadata.Continue == "" {
			if f.cluster, err = f.client.clusterUID(ctx); err != nil {
				return err
			}
			f.version = p.Metadata.ResourceVersion
			f.to.Replace(f.cluster, all)
			return nil
		}
		query.Set("continue", p.Metadata.Continue)
	}
}

func readPage[T any](ctx context.Context, c *Client, r Resource, query url.Values) (p page[T], err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	body, err := c.get(ctx, r, query)
	if err != nil {
		return p, err
	}
	return decodePage[T](body)
}

// decodePage reads and closes a reply.
func decodePage[T any](body *reply) (p page[T], err error) {
	defer body.Close()
	if err = json.NewDecoder(body).Decode(&p); err == nil && p.Metadata.ResourceVersion == "" {
		err = errors.New("the reply is not a list of Kubernetes") // as an empty list, it would remove every instance
	}
	return p, err
}

// event is one line of a watch.
type event struct {
	Type   string          `json:"type"`
	Object json.RawMessage `json:"object"`
}

// watch delivers changes. It returns nil when the server ends the watch in an orderly way.
func (f *follower[T]) watch(ctx context.Context) error {
	limit := wait.Jitter(maxWatchTime)
	ctx, cancel := context.WithTimeout(ctx, limit+pageTimeout)
	defer cancel()
	body, err := f.client.get(ctx, f.resource, url.Values{
		"watch": {"true"}, "resourceVersion": {f.version}, "allowWatchBookmarks": {"true"}, "timeoutSeconds": {strconv.Itoa(int(limit.Seconds()))},
	})
	if err != nil {
		return err
	}
	defer body.Close()
	f.to.Watching(nil)
	var probing sync.WaitGroup
	var lost error
	probing.Go(func() {
		lost = f.probeStorage(ctx, body)
		cancel()
	})
	err = f.deliverAll(body)
	f.to.Paused()
	cancel()
	probing.Wait()
	return cmp.Or(lost, err)
}

// probeStorage returns an error when the server of a watch no longer reaches its storage, or nil when ctx ends. Such a
// server keeps its watches open and answers pings.
func (f *follower[T]) probeStorage(ctx context.Context, watch *reply) error {
	for wait.Sleep(ctx, probeInterval) == nil {
		switch err := f.readOne(ctx, watch); {
		case err == nil:
			f.to.Confirmed()
		case hasStatus(err, http.StatusTooManyRequests): // the watch may still work, and a new list would add to the load
		case ctx.Err() == nil:
			return fmt.Errorf("read from the API server's storage: %w", err)
		}
	}
	return nil
}

// readOne lists one object. It names no version, so the server must ask its storage for the newest. It uses the
// connection of the watch, because a load balancer would give a new one to a healthy server.
func (f *follower[T]) readOne(ctx context.Context, watch *reply) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	body, err := f.client.send(ctx, f.resource.Path, url.Values{"limit": {"1"}}, watch)
	if err == nil {
		_, err = decodePage[struct{}](body)
	}
	return err
}

func (f *follower[T]) deliverAll(body io.Reader) error {
	for events := json.NewDecoder(body); ; {
		var e event
		if err := events.Decode(&e); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := f.deliver(e); err != nil {
			return err
		}
	}
}

func (f *follower[T]) deliver(e event) error {
	if e.Type == "ERROR" {
		refusal := new(Status)
		if err := json.Unmarshal(e.Object, refusal); err != nil {
			return err
		}
		return refusal
	}
	var head struct{ Metadata Metadata }
	object := new(T)
	if err := errors.Join(json.Unmarshal(e.Object, &head), json.Unmarshal(e.Object, object)); err != nil {
		return err
	}
	switch e.Type {
	case "ADDED", "MODIFIED", "DELETED":
		if f.to.Keep(object) && e.Type != "DELETED" {
			f.to.Set(object)
		} else {
			f.to.Delete(object)
		}
	case "BOOKMARK":
	default:
		return fmt.Errorf("unknown event %.40q", e.Type)
	}
	f.version = head.Metadata.ResourceVersion
	return nil
}
