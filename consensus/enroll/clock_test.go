package enroll

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/command"
	"muster/catalog/state"
	"muster/consensus/certs"
	"muster/consensus/clock"
)

// among returns the clock of a voter, given how far those of the other voters are ahead.
func among(others ...time.Duration) *clock.Common {
	c := justStartedAmong(others...)
	c.Poll(context.Background())
	return c
}

// justStartedAmong is like among, but the voter has read no other clock yet.
func justStartedAmong(others ...time.Duration) *clock.Common {
	voters := clock.Voters{Self: true}
	ahead := map[string]time.Duration{}
	for i, by := range others {
		address := string(rune('a' + i))
		voters.Others = append(voters.Others, address)
		ahead[address] = by
	}

	return clock.New(clock.Config{
		Voters: func() clock.Voters { return voters },
		Ask:    func(_ context.Context, address string) (time.Time, error) { return time.Now().Add(ahead[address]), nil },
		Logger: slog.New(slog.DiscardHandler),
	})
}

// shift moves the dates of a host's certificate, and returns the result. For the host, its clock has moved the other way.
func (c *cluster) shift(h *host, by time.Duration) *x509.Certificate {
	c.shiftFile(h.cfg.CertFile, by)
	if _, err := os.Stat(h.cfg.CertFile + formerSuffix); err == nil {
		c.shiftFile(h.cfg.CertFile+formerSuffix, by)
	}

	h.store = must(certs.New(h.cfg))
	return h.store.Own().Leaf
}

func (c *cluster) shiftFile(path string, by time.Duration) {
	signer := c.state.Snapshot().Trust().Signer
	ca := must(tls.X509KeyPair([]byte(signer.Cert), []byte(signer.Key)))

	leaf := must(certs.Parse(must(os.ReadFile(path))))[0]
	leaf.NotBefore = leaf.NotBefore.Add(by)
	leaf.NotAfter = leaf.NotAfter.Add(by)
	c.check(os.WriteFile(path, certs.Encode(must(x509.CreateCertificate(rand.Reader, leaf, ca.Leaf, leaf.PublicKey, ca.PrivateKey))), 0o600))
}

func TestAServerIssuesItsOwnCertificateOnlyByTheCommonTime(t *testing.T) {
	const due, expired, early = -20 * day, -70 * day, 180 * day
	for _, row := range []struct {
		name     string
		shift    time.Duration
		others   []time.Duration
		noLeader bool
		renews   bool
	}{
		{name: "the majority agrees", shift: due, others: []time.Duration{0, day}, renews: true},
		{name: "it is an hour ahead", shift: due, others: []time.Duration{-time.Hour, -time.Hour}},
		{name: "it has booted in the past", shift: early, others: []time.Duration{early, early}, noLeader: true},
		{name: "only its clock says expired", shift: expired, others: []time.Duration{expired, expired}, noLeader: true},
		{name: "two servers differ", shift: due, others: []time.Duration{due}},
		{name: "two differ, and one boots in the past", shift: early, others: []time.Duration{early}, noLeader: true},
		{name: "expired without a majority, but with a leader", shift: expired, others: []time.Duration{expired}},
		{name: "expired without a majority and a leader", shift: expired, others: []time.Duration{expired}, noLeader: true, renews: true},
		{name: "the only server has a certificate of the future", shift: early, renews: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				before := c.shift(c.first, row.shift)
				c.follower.Store(row.noLeader)

				r := c.renewer(c.first)
				r.cfg.Clock = among(row.others...)
				r.cfg.Node = fakeNode{cluster: c, own: c.state, servers: []string{serverAddr}} // it knows its own address too
				err := r.renew(t.Context(), before, 0, true)

				if renewed := !c.first.store.Own().Leaf.Equal(before); renewed != row.renews {
					t.Errorf("renewed is %v, with the error %v", renewed, err)
				}
				if former, _, _ := r.loadFormer(); row.renews && !before.Equal(former) {
					t.Error("the former certificate is not kept")
				}
			})
		})
	}
}

func TestAServerWithAWrongClockServesNoHost(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		web := must(c.enroll("web1", c.founding.Clients))
		s := c.server(c, nil)
		s.Clock = among(-time.Hour, -time.Hour)

		for _, q := range []request{{Renew: true}, {Secret: c.founding.Clients.Secret, Node: "web2", Role: c.founding.Clients.Role}} {
			r, err := s.answer(t.Context(), q, []*x509.Certificate{web.store.Own().Leaf}, "10.0.0.2")
			c.check(err)
			c.refused(errors.New(r.Error), "the clock of this server is wrong by 1h0m0s")
		}
	})
}

func TestReadClockNeedsNoValidCertificate(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		web := must(c.enroll("web1", c.founding.Clients))
		c.shift(web, -400*day)

		theirs, err := c.renewer(web).ReadClock(t.Context(), serverAddr)
		if err != nil || time.Since(theirs).Abs() > time.Second {
			t.Errorf("got %v, %v at %v", theirs, err, time.Now())
		}
	})
}

// All clocks jump together, so each renewal succeeds. After the last jump, the agent runs again.
func TestAHostHealsAfterAllClocksWereWrong(t *testing.T) {
	for _, row := range []struct {
		name     string
		jumps    []time.Duration // the host renews after each but the last
		revoked  bool
		admitted bool
	}{
		{name: "half a year back", jumps: []time.Duration{-180 * day, 180 * day}, admitted: true},
		{name: "two renewals in the past", jumps: []time.Duration{-200 * day, 20 * day, 180 * day}, admitted: true},
		{name: "back, and further back", jumps: []time.Duration{-180 * day, -100 * day, 280 * day}, admitted: true},
		{name: "back, and then off for 100 days", jumps: []time.Duration{-180 * day, 280 * day}, admitted: true},
		{name: "ahead", jumps: []time.Duration{100 * day, -100 * day}, admitted: true},
		{name: "back, and then off beyond the grace", jumps: []time.Duration{-180 * day, 340 * day}},
		{name: "ahead, right, and then off beyond the grace", jumps: []time.Duration{100 * day, -100 * day, 160 * day}},
		{name: "revoked meanwhile", jumps: []time.Duration{-180 * day, 180 * day}, revoked: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				web := must(c.enroll("web1", c.founding.Clients))
				for i, jump := range row.jumps {
					c.shift(web, -jump)
					if i < len(row.jumps)-1 {
						c.check(c.renew(web))
					}
				}
				if row.revoked {
					c.apply(&command.ChangeEnrolment{RevokeHost: "web1"})
				}

				c.run(c.renewer(web).Run)
				time.Sleep(time.Second)
				if got := c.admits(web); got != row.admitted {
					t.Errorf("admitted is %v; %s", got, web.store.Dates())
				}
			})
		})
	}
}

func TestANewCAIsValidHoursBeforeItWasMade(t *testing.T) {
	ca := must(parse(must(NewAuthority()))).Certificate()
	if time.Since(ca.NotBefore) < day {
		t.Errorf("it is valid from %v", ca.NotBefore)
	}
}

func TestAShorterLifetimeBringsNoFormerCertificateBack(t *testing.T) {
	for _, renewals := range []int{1, 2} {
		inCluster(t, func(t *testing.T, c *cluster) {
			web := must(c.enroll("web1", c.founding.Clients))
			c.issuer.Lifetime = time.Hour
			c.issuer.Grace = time.Hour
			for range renewals {
				time.Sleep(time.Minute)
				c.check(c.renew(web))
			}

			time.Sleep(3 * time.Hour)
			c.run(c.renewer(web).Run)
			time.Sleep(time.Second)
			if c.admits(web) {
				t.Errorf("after %d renewals, the host returns beyond the grace; %s", renewals, web.store.Dates())
			}
		})
	}
}

func TestNoCAIsReplacedUnderAClockOf1970(t *testing.T) {
	const year = 365 * day
	for _, row := range []struct {
		name    string
		behind  time.Duration // of the clock that makes the new CA
		refused bool
	}{
		{name: "the clock is right"},
		{name: "the present CA was made two years ahead", behind: 2 * year},
		{name: "a boot in 1970", behind: 56 * year, refused: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			next := must(NewAuthority())
			time.Sleep(row.behind)

			if err := CheckSuccessor(must(NewAuthority()), next); (err != nil) != row.refused {
				t.Errorf("%s: the error is %v", row.name, err)
			}
		})
	}
}

func TestTwoWrongClocksMakeNoCertificate(t *testing.T) {
	const due, early = -20 * day, 180 * day
	for _, row := range []struct {
		name         string
		shift        time.Duration
		host, server []time.Duration // the other voters as each sees them; nil for a client
		renews       bool
	}{
		{name: "the server has just started", shift: due, server: []time.Duration{due, due}},
		{name: "the host is a server that the majority contradicts", shift: due, host: []time.Duration{0, due, due, due}},
		{name: "both have booted in the past, and no majority is there", shift: early, server: []time.Duration{early}},
		{name: "an ordinary renewal needs no majority", shift: due, server: []time.Duration{day}, renews: true},
		{name: "a majority replaces a certificate of the future", shift: early, server: []time.Duration{0, day}, renews: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			inCluster(t, func(t *testing.T, c *cluster) {
				web := must(c.enroll("web1", c.founding.Clients))
				before := c.shift(web, row.shift)

				const second = "10.0.0.3:8300"
				c.clock = justStartedAmong(row.server...)
				c.addFollower(second, follower{})

				r := c.renewer(web)
				r.cfg.Clock = among(row.host...)
				r.cfg.Node = fakeNode{cluster: c, own: state.New(), servers: []string{second}}
				err := r.renew(t.Context(), before, 0, true)

				if renewed := !web.store.Own().Leaf.Equal(before); renewed != row.renews {
					t.Errorf("renewed is %v, with the error %v", renewed, err)
				}
			})
		})
	}
}
