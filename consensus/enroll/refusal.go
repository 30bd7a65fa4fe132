package enroll

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"muster/catalog"
	"muster/catalog/pkg/wait"
)

// Refusal says why this host is out of the cluster. The zero value means that it is not. It is safe for
// concurrent use.
type Refusal struct {
	reason  atomic.Pointer[error]
	revoked atomic.Bool
}

// Err returns the reason, or nil.
func (r *Refusal) Err() error {
	if err := r.reason.Load(); err != nil {
		return *err
	}
	return nil
}

// Set replaces the reason, and logs it if it is a new one.
func (r *Refusal) Set(err error, log *slog.Logger) {
	was := r.Err()
	r.reason.Store(&err)
	if err != nil && fmt.Sprint(was) != err.Error() {
		log.Error("this agent is out of the cluster", "reason", err)
	}
}

// Revoked reports whether the servers have repeatedly said that this host is revoked.
func (r *Refusal) Revoked() bool { return r.revoked.Load() }

// RefusalWatch finds out why the servers do not serve this host. They close the connections of a revoked host without a
// word, but they give the reason when it asks for a renewal.
type RefusalWatch struct {
	Renewer *Renewer
	KeyFile string
	Node    Follower
	Refusal *Refusal // receives the servers' reason, and nil when they serve this host again
	// FeedRejected reports whether a server has lately rejected this client's feed. It is nil on a server.
	FeedRejected func() bool
	Beat         *wait.Beat // may be nil
}

// Follower is an agent that gets the catalog from servers.
type Follower interface {
	// IsServed reports whether it gets the catalog.
	IsServed() bool
	// Strangers returns the live servers that it does not work with: all of them unless it is served.
	Strangers() []string
}

const (
	refusalInterval = time.Second
	// revokedAnswers is how many answers make a revocation certain. Meanwhile, an enrolment of this same machine writes its new key.
	revokedAnswers = 3
)

// Run asks a server whenever one may refuse this host, until ctx ends or the revocation is certain.
func (w RefusalWatch) Run(ctx context.Context) {
	backoff, next := wait.Backoff{Min: refusalInterval, Max: 30 * time.Second}, time.Now().Add(2*refusalInterval)
	for revoked := 0; w.Beat.Tick(ctx, refusalInterval) == nil; {
		if w.Node.IsServed() && revoked == 0 {
			w.refuse(nil)
		}
		servers := w.mayRefuse()
		if len(servers) == 0 {
			backoff.Reset()
		}
		if len(servers) == 0 || time.Now().Before(next) {
			continue
		}
		_, err := w.Renewer.ask(ctx, servers[rand.IntN(len(servers))])
		switch {
		case isRevocation(err) && !w.keyIsSaved():
			w.refuse(errors.New("this host has enrolled again, and the agent still uses its former key: restart the agent"))
		case isRevocation(err):
			w.refuse(refusalOf(err))
			if revoked++; revoked == revokedAnswers {
				w.Refusal.revoked.Store(true)
				return
			}
			continue
		case catalog.CodeOf(err) == catalog.Denied && !w.Node.IsServed(): // a lost server that returns does not know the newer hosts
			w.refuse(refusalOf(err))
		}
		next = time.Now().Add(backoff.Next())
	}
}

// mayRefuse returns the servers that are worth asking.
//
// A renewal costs a server more than the connection of a feed. When the servers pause, all clients lose their feeds. If
// each asked why, the servers would wake up to a renewal for every host, just when all connect again. A client without a
// feed tries its servers in turn anyway. So it asks those only after one has rejected it.
//
// It does not try servers of another lineage, or those that its copy lacks. They may be the only ones that know of its
// revocation, so it always asks them.
func (w RefusalWatch) mayRefuse() []string {
	strangers := w.Node.Strangers()
	if len(strangers) == 0 || w.FeedRejected == nil || w.FeedRejected() {
		return strangers
	}

	tried := w.Renewer.cfg.Node.ServerAddrs()
	return slices.DeleteFunc(strangers, func(addr string) bool { return slices.Contains(tried, addr) })
}

func (w RefusalWatch) refuse(err error) { w.Refusal.Set(err, w.Renewer.cfg.Logger) }

// isRevocation reports whether a server has refused a renewal because the host is revoked.
func isRevocation(err error) bool { return causeOf(err) == causeRevoked }

func refusalOf(err error) error {
	if causeOf(err) == causeExpired {
		return fmt.Errorf("the servers refuse this host: %w", err)
	}
	return fmt.Errorf("the servers refuse this host: %w. To admit it again, run `muster invite create -node NAME` on a server, and `muster enroll` here", err)
}

// keyIsSaved reports whether the key in use is still the one on disk.
func (w RefusalWatch) keyIsSaved() bool {
	pair, err := tls.LoadX509KeyPair(w.Renewer.cfg.CertFile, w.KeyFile)
	return err == nil && KeyOf(pair.Leaf) == KeyOf(w.Renewer.cfg.Store.Own().Leaf)
}
