package dnssec

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"muster/catalog/zonekeys"
)

func records(t *testing.T, texts ...string) []dns.RR {
	t.Helper()
	out := make([]dns.RR, len(texts))
	for i, text := range texts {
		rr, err := dns.NewRR(text)
		if err != nil {
			t.Fatal(err)
		}
		out[i] = rr
	}
	return out
}

func newKeys(t *testing.T) *Keys {
	t.Helper()
	key, err := NewKey(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	keys, err := Load(zonekeys.New(key, zonekeys.DefaultHoldDown, time.Now()))
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func TestSignatureCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, b := newKeys(t), NewSignatureCache(1)
		two := records(t, "web.consul. 0 IN A 10.0.0.1", "web.consul. 0 IN A 10.0.0.2")
		sign := func(s Set) *Signed {
			t.Helper()
			signed, err := b.Sign(k, s, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			return signed
		}
		first := sign(Set{Records: two, Zone: "consul."})
		reordered := []dns.RR{two[1], two[0]}
		if again := sign(Set{Records: reordered, Zone: "consul."}); again.Signatures[0] != first.Signatures[0] {
			t.Error("the same records in another order are signed again")
		}
		if other := sign(Set{Records: two[:1], Zone: "consul."}); other.Signatures[0] == first.Signatures[0] {
			t.Error("other records have the same signature")
		}
		soa := Set{Records: records(t, "consul. 0 IN SOA ns.consul. a.consul. 7 1 1 1 0"), Zone: "consul.", AnySerial: true}
		sign(soa)
		soa.Records = records(t, "consul. 0 IN SOA ns.consul. a.consul. 8 1 1 1 0")
		if got := sign(soa).Records[0].(*dns.SOA).Serial; got != 7 {
			t.Errorf("a negative answer has the serial %d, want the signed one", got)
		}

		time.Sleep(Validity / 2)
		if again := sign(Set{Records: two, Zone: "consul."}); again.Signatures[0] == first.Signatures[0] {
			t.Error("a signature was not renewed after half of its time")
		}
		if newKeys := newKeys(t); b.Lookup(newKeys, Set{Records: two, Zone: "consul."}, time.Now()) != nil {
			t.Error("a signature of another key is used")
		}
	})
}

// Invented names must not use up the signing budget of services.
func TestSyntheticBudget(t *testing.T) {
	k, b := newKeys(t), NewSignatureCache(1)
	now := time.Now() // fixed, so the budget is not refilled
	b.syntheticBudget.each = time.Millisecond
	signed := 0
	for i := 0; ; i++ {
		denied, err := DenyName("n"+time.Duration(i).String()+".consul.", "consul.", "consul.", 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = b.Sign(k, Set{Records: denied[:1], Zone: "consul.", Synthetic: true}, now)
		if errors.Is(err, ErrBusy) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		signed++
	}
	if signed == 0 {
		t.Error("no made-up name was signed")
	}
	if _, err := b.Sign(k, Set{Records: records(t, "web.consul. 0 IN A 10.0.0.1"), Zone: "consul."}, now); err != nil {
		t.Errorf("a service after %d made-up names: %v", signed, err)
	}
}

// A clock that was ahead, as it can be just after boot, leaves signatures that are not valid yet.
func TestClockSetBack(t *testing.T) {
	k, b, now := newKeys(t), NewSignatureCache(1), time.Now()
	set := Set{Records: records(t, "web.consul. 0 IN A 10.0.0.1"), Zone: "consul."}
	if _, err := b.Sign(k, set, now.Add(24*time.Hour)); err != nil {
		t.Fatal(err)
	}
	signed, err := b.Sign(k, set, now)
	if err != nil {
		t.Fatal(err)
	}
	if sig := signed.Signatures[0].(*dns.RRSIG); !sig.ValidityPeriod(now) {
		t.Errorf("%v does not hold at %v", sig, now)
	}
}
