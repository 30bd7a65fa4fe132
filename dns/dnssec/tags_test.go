package dnssec

import (
	"path/filepath"
	"testing"
	"time"

	"muster/catalog/zonekeys"
)

// keysWithOneTag returns two keys that have the same tag. It takes about 300 keys to find them.
func keysWithOneTag(t *testing.T) (first, second zonekeys.Key) {
	t.Helper()
	byTag := map[uint16]zonekeys.Key{}
	for {
		key, err := NewKey(time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if earlier, found := byTag[key.Tag()]; found {
			return earlier, key
		}
		byTag[key.Tag()] = key
	}
}

func load(t *testing.T, set *zonekeys.Set) *Keys {
	t.Helper()
	keys, err := Load(set)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

// A validating resolver would reject the signatures of the former key for two days, until they are renewed.
func TestSignatureOfAFormerKeyWithTheSameTagIsNotUsed(t *testing.T) {
	now := time.Now()
	first, second := keysWithOneTag(t)
	former := load(t, zonekeys.New(first, zonekeys.DefaultHoldDown, now))
	present := load(t, zonekeys.New(second, zonekeys.DefaultHoldDown, now))
	set := Set{Records: records(t, "web.consul. 0 IN A 10.0.0.1"), Zone: "consul."}

	running, restarted := NewSignatureCache(1), NewSignatureCache(1)
	file := filepath.Join(t.TempDir(), "signatures")
	if _, err := running.Sign(former, set, now); err != nil {
		t.Fatal(err)
	}
	if err := running.Save(file, now); err != nil {
		t.Fatal(err)
	}
	if err := restarted.Restore(file); err != nil {
		t.Fatal(err)
	}

	for name, cache := range map[string]*SignatureCache{"running": running, "restarted": restarted} {
		if cache.Lookup(former, set, now) == nil {
			t.Errorf("the %s agent has no signature for the key that made it", name)
		}
		if cache.Lookup(present, set, now) != nil {
			t.Errorf("the %s agent uses the signature of the former key", name)
		}
	}
}

func TestSavedSignatureWithoutSignerIsKnownByItsTag(t *testing.T) {
	now := time.Now()
	keys, cache := newKeys(t), NewSignatureCache(1)
	set := Set{Records: records(t, "web.consul. 0 IN A 10.0.0.1"), Zone: "consul."}
	if _, err := cache.Sign(keys, set, now); err != nil {
		t.Fatal(err)
	}
	for _, signed := range cache.known.young {
		signed.signer = 0
	}

	if cache.Lookup(keys, set, now) == nil {
		t.Error("the signature is not used with its own tag")
	}
	keys.keys[keys.active].tag++
	if cache.Lookup(keys, set, now) != nil {
		t.Error("the signature is used with another tag")
	}
}

// All keys sign the DNSKEY set, and the signature of the leaving key comes first.
func TestClientAcceptsTheKeysOfARolloverWithOneTag(t *testing.T) {
	now := time.Now()
	first, second := keysWithOneTag(t)
	first.State, second.State = zonekeys.Leaving, zonekeys.Active
	both := &zonekeys.Set{Keys: []zonekeys.Key{first, second}, HoldDown: zonekeys.DefaultHoldDown}
	server, client := load(t, both), load(t, both.Redact())
	set := Set{Records: server.Records("consul."), Zone: "consul."}

	signatures, err := server.Sign(set.Records, set.Zone, now)
	if err != nil {
		t.Fatal(err)
	}

	if !NewSignatureCache(1).accept(client, set, signatures, now) {
		t.Error("the client refuses the signatures of both keys")
	}
	if NewSignatureCache(1).accept(client, set, signatures[:1], now) {
		t.Error("the client accepts the signature of the leaving key alone")
	}
}

// Without the signatures of the DNSKEY set, none of a client's answers validate while its servers are down.
func TestSignedKeysOutlastTheSwitchToTheComingKey(t *testing.T) {
	now := time.Now()
	coming, err := NewKey(now)
	if err != nil {
		t.Fatal(err)
	}
	rolling, err := newKeys(t).set.Roll(coming, false, now)
	if err != nil {
		t.Fatal(err)
	}
	before, after := load(t, rolling), load(t, rolling.Next(rolling.DueFirst()))

	cache := NewSignatureCache(1)
	if _, err := cache.Sign(before, Set{Records: before.Records("consul."), Zone: "consul."}, now); err != nil {
		t.Fatal(err)
	}

	if cache.Lookup(after, Set{Records: after.Records("consul."), Zone: "consul."}, now) == nil {
		t.Error("the DNSKEY set has lost its signatures")
	}
}

func TestKeyThatWouldHaveTheTagZeroIsNotUsed(t *testing.T) {
	zero := zonekeys.Key{Public: []byte{0xff, 0xff, 0xfb, 0xf2}}
	zeroOnceRevoked := zonekeys.Key{Public: []byte{0xff, 0xff, 0xfb, 0x72}}
	usable := zonekeys.Key{Public: []byte{0, 1}}

	keys := []zonekeys.Key{zero, zeroOnceRevoked, usable}
	next := func(time.Time) (key zonekeys.Key, err error) {
		key, keys = keys[0], keys[1:]
		return key, nil
	}

	if got, err := firstThatCanSign(next, time.Now()); err != nil || got.Tag() != usable.Tag() {
		t.Errorf("got the key with the tag %d (error: %v), want %d", got.Tag(), err, usable.Tag())
	}
}
