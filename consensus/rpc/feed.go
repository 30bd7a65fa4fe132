package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/state"
)

const (
	// openTimeout bounds the opening of one server's feed. Whoever opens a view's
	// feed has twice that, so a silent server leaves time for another.
	openTimeout = time.Second
	// awayTime is about how long a feed is followed at a server that is not this
	// agent's own. Without it the feeds of a cluster would end up at the servers that
	// were restarted first.
	awayTime = 3 * time.Minute
	// aroundTime is about how long the feed of a neighbour is followed until this server looks for its own way again.
	aroundTime = 10 * time.Second
	// aroundParam asks a neighbour for a datacenter's feed, if it has that from there itself.
	aroundParam = "around"
)

// Feed opens a server's feed of a datacenter's catalog ("": this agent's own), as
// view.Config wants it. Each agent has a server of its own; when called again for a
// datacenter it takes the server of last time for failed and prefers others for a
// while. If copied, a server may ask over the reader what of the follower's rows differs. The reader must be closed; it has a method Server() string. Its life is bound to ctx and the forwarder's.
func (f *Forwarder) Feed(ctx context.Context, dc string, since uint64, copied bool) (io.ReadCloser, error) {
	f.leave(dc)
	servers, at := f.feeders(dc)
	if at == "" {
		return f.feed(ctx, way{servers: servers}, dc, since, copied)
	}
	ways := []way{{at: at, servers: servers}, {servers: f.neighbours(), around: true}}
	if !f.ways.direct(dc) {
		slices.Reverse(ways)
	}
	err := catalog.Errorf(catalog.NotFound, noDatacenter)
	for _, w := range ways {
		if len(w.servers) == 0 {
			continue
		}
		opened, failed := f.feed(ctx, w, dc, since, copied)
		if !w.around {
			f.ways.note(dc, failed == nil)
		}
		if failed == nil {
			return opened, nil
		}
		if !w.around || len(servers) == 0 { // that neighbours have no way either tells less
			err = failed
		}
	}
	return nil, err
}

// feeders are the servers to ask for a datacenter's feed, and the datacenter that they are in, "" for this one.
func (f *Forwarder) feeders(dc string) (servers []string, at string) {
	if dc == "" || f.cfg.Remote == nil || catalog.EqualFold(dc, f.cfg.Datacenter) {
		return f.cfg.Servers(), ""
	}
	return f.cfg.Remote(dc), dc
}

// leave forgets the feed that a new one replaces, and thinks worse of its server
// unless the feed ended to go to a better one.
func (f *Forwarder) leave(dc string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := f.followed[dc]; last != nil && !last.moved.Load() && !last.around {
		f.spread.fail(last.server)
	}
	delete(f.followed, dc)
}

// open opens the feed of one server.
func (f *Forwarder) open(ctx context.Context, w way, addr, dc string, since uint64, copied bool) (_ *feed, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	unbind := context.AfterFunc(f.ctx, func() { cancel(errClosed) })
	late := time.AfterFunc(openTimeout, func() { cancel(errSlow) })
	o := &feed{server: addr, around: w.around, end: func() { late.Stop(); unbind(); cancel(context.Canceled) }}
	defer func() {
		if err != nil {
			o.end()
			err = fmt.Errorf("feed of %s: %w", addr, err)
		}
	}()
	params := url.Values{"dc": {dc}, "since": {strconv.FormatUint(since, 10)}}
	if f.cfg.Secret != nil && w.at == "" {
		params.Set(nodeParam, f.cfg.Name)
	}
	params.Set(digestParam, strconv.Itoa(state.DigestVersion))
	if copied {
		params.Set(copyParam, "1")
	}
	switch {
	case w.around:
		params.Set(aroundParam, "1")
	case w.at == "": // this agent's own datacenter, where alone its tokens and indexes mean something
		params.Set(aclParam, strconv.Itoa(catalog.Level))
		params.Set(memberParam, f.cfg.Name)
	}
	req, err := f.newRequest(ctx, w.at, addr, query{path: pathFeed, params: params})
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", answeredFeed)
	resp, err := f.links.feedsOf(w.at).RoundTrip(req)
	if err != nil {
		return nil, err
	}
	o.body = resp.Body
	f.noteMode(resp)
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusSwitchingProtocols:
		o.answers, _ = resp.Body.(io.Writer)
		context.AfterFunc(ctx, func() { _ = resp.Body.Close() }) // the transport has left the connection to us
	default:
		err = refusalOf(resp)
		resp.Body.Close()
		return nil, err
	}
	if !late.Stop() {
		resp.Body.Close()
		return nil, errSlow
	}
	o.watchHome(ctx, f, dc)
	return o, nil
}

// noteMode passes on the ACL mode that a server announces, before any row of its feed is read. The feed of an older server counts as off.
func (f *Forwarder) noteMode(resp *http.Response) {
	text := resp.Header.Get(modeHeader)
	if f.cfg.Announced != nil && (text != "" || resp.StatusCode < http.StatusBadRequest) {
		f.cfg.Announced(acl.ParseMode(text))
	}
}

// feed is an open feed.
type feed struct {
	body    io.ReadCloser
	answers io.Writer // nil: the server wants none
	server  string
	around  bool // it is a neighbour's, of another datacenter
	end     func()
	home    *time.Timer
	moved   atomic.Bool // it was cut for the sake of a better server
}

// Read implements io.Reader.
func (o *feed) Read(p []byte) (int, error) {
	n, err := o.body.Read(p)
	switch {
	case err != nil && o.moved.Load():
		err = errHome
	case err == io.EOF:
		err = errEnded
	}
	return n, err
}

// Answer tells the server that a heartbeat has arrived, and so that this agent lives.
func (o *feed) Answer() {
	if o.answers != nil {
		_, _ = o.answers.Write(answer) // the next read says what is wrong
	}
}

// answer is no kind of message, so the server can tell it from a reply.
var answer = []byte{1}

// Write sends a reply to a server that has asked something.
func (o *feed) Write(p []byte) (int, error) {
	if o.answers == nil {
		return 0, errors.ErrUnsupported
	}
	return o.answers.Write(p)
}

var (
	errHome  = errors.New("this agent goes back to its own server")
	errEnded = errors.New("the server closed the connection")
)

// Server is the host:port of the server that feeds.
func (o *feed) Server() string { return o.server }

// Close ends the feed.
func (o *feed) Close() error {
	o.home.Stop()
	o.end()
	return o.body.Close()
}

// watchHome looks now and then whether the agent should be at another server.
func (o *feed) watchHome(ctx context.Context, f *Forwarder, dc string) {
	pause, back := awayTime, func() bool { return o.goHome(f, dc) }
	if o.around {
		pause, back = aroundTime, func() bool { return o.goStraight(ctx, f, dc) }
	}
	o.home = time.AfterFunc(pause, func() {
		if ctx.Err() == nil && !back() {
			o.home.Reset(pause)
		}
	})
	o.home.Reset(pause/2 + rand.N(pause)) // restarts a cluster's feeds one by one
}

// move cuts the feed for the sake of a better server.
func (o *feed) move() {
	o.moved.Store(true)
	o.end()
}

// goHome cuts the feed if the agent's own server is another one and well, so that it is opened there.
func (o *feed) goHome(f *Forwarder, dc string) bool {
	servers, _ := f.feeders(dc)
	home := f.spread.home(servers)
	if home == "" || home == o.server || !f.spread.well(home) {
		return false
	}
	o.move()
	return true
}
