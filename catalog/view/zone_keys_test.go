package view

import (
	"testing"
	"testing/synctest"
	"time"

	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

// An agent that starts without a server answers from the disk. It has to know that the zones are signed: validating resolvers reject unsigned answers.
func TestZoneKeysAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := state.New()
		path := copyOf(t, state, time.Now())
		v, _ := loaded(t, Config{File: path, Datacenter: "dc1"})
		key := zonekeys.Key{Public: make([]byte, 64), Private: zonekeys.Secret("secret")}
		v.zoneKeys.Store(zonekeys.New(key, zonekeys.DefaultHoldDown, time.Now().UTC()))
		time.Sleep(time.Minute)
		v.confirm(time.Now(), "")
		v.saver.save(true)

		again, _ := loaded(t, Config{File: path, Datacenter: "dc1"})
		got := again.ZoneKeys()
		if got == nil || got.String() != "active" {
			t.Fatalf("keys after a restart: %v", got)
		}
		if len(got.Keys[0].Private) > 0 {
			t.Error("a private key is on the disk of a client agent")
		}
	})
}
