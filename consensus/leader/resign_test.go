package leader

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"muster/consensus"
	"muster/consensus/certs"
	"muster/consensus/clock"
)

// storeWith returns the certificates of a server that are valid for a time.
func storeWith(t *testing.T, lifetime time.Duration) *certs.Store {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	cfg := certs.Config{
		CAFile: filepath.Join(dir, "ca"), CertFile: filepath.Join(dir, "cert"), KeyFile: filepath.Join(dir, "key"),
		VerifyOutgoing: true, Datacenter: "dc1", Domain: "consul",
	}

	pem, err := certs.NewAuthority(certs.AuthorityOptions{Lifetime: 2 * lifetime})
	check(err)
	check(pem.Save(cfg.CAFile, filepath.Join(dir, "ca-key")))
	ca, err := certs.ParseAuthority(string(pem.Cert), string(pem.Key))
	check(err)
	pem, err = ca.Issue(certs.IssueOptions{Role: certs.RoleServer, Datacenter: "dc1", Domain: "consul", Lifetime: lifetime})
	check(err)
	check(pem.Save(cfg.CertFile, cfg.KeyFile))

	store, err := certs.New(cfg)
	check(err)
	return store
}

func TestResigner(t *testing.T) {
	const hour = time.Hour
	type ahead = map[string]time.Duration
	for _, row := range []struct {
		name       string
		others     ahead
		lifetime   time.Duration // of the certificate
		refusal    error         // of the transfer
		successor  string
		disconnect bool
	}{
		{name: "a follower is wrong", others: ahead{"a": hour, "b": 0}, lifetime: hour},
		{name: "five minutes are tolerated", others: ahead{"a": -5 * time.Minute, "b": -5 * time.Minute}, lifetime: hour},
		{name: "two servers differ", others: ahead{"a": hour}, lifetime: hour},
		{name: "the leader is wrong, like a follower", others: ahead{"a": 0, "b": -hour, "c": time.Minute - hour, "d": 2*time.Minute - hour}, lifetime: hour, successor: "d"},
		{name: "its certificate has expired", others: ahead{"a": hour, "b": 0}, lifetime: time.Second, successor: "b"},
		{name: "the transfer fails", others: ahead{"a": -hour, "b": time.Second - hour}, lifetime: hour, refusal: errors.New("bad certificate"), successor: "b", disconnect: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := slog.New(slog.DiscardHandler)
				voters := clock.Voters{Self: true}
				servers := []consensus.Server{{ID: "self", Address: "self", Voter: true}}
				for id := range row.others {
					voters.Others = append(voters.Others, id)
					servers = append(servers, consensus.Server{ID: id, Address: id, Voter: true})
				}
				common := clock.New(clock.Config{
					Voters: func() clock.Voters { return voters }, Logger: log,
					Ask: func(_ context.Context, id string) (time.Time, error) { return time.Now().Add(row.others[id]), nil },
				})
				common.Poll(t.Context())

				successor := ""
				disconnected := false
				ctx, cancel := context.WithTimeout(t.Context(), 2*resignAfter)
				defer cancel()
				Resigner{
					Clock: common, Certs: storeWith(t, row.lifetime), Servers: func() []consensus.Server { return servers }, Logger: log,
					Transfer: func(_ context.Context, id string) error {
						successor = id
						return row.refusal
					},
					Disconnect: func() { disconnected = true },
				}.Lead(ctx)

				if successor != row.successor || disconnected != row.disconnect {
					t.Errorf("the successor is %q and disconnected is %v, want %q and %v", successor, disconnected, row.successor, row.disconnect)
				}
			})
		})
	}
}
