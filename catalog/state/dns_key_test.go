package state

import (
	"bytes"
	"testing"
	"time"

	"muster/catalog"
	"muster/catalog/command"
	"muster/catalog/dynamic"
)

const tsigSecret = "0123456789abcdef0123456789abcdef"

func tsigKey(name string, names ...string) dynamic.Key {
	return dynamic.Key{Name: name, Algorithm: "hmac-sha256", Secret: dynamic.Secret(tsigSecret), Names: names}
}

func atLevelDNS(t *testing.T) *State {
	t.Helper()
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelDNS, Lineage: catalog.Lineage{1}})
	return s
}

func TestTSIGKeys(t *testing.T) {
	s := atLevelDNS(t)
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")}, &command.SetTSIGKey{Key: tsigKey("acme", "_acme-challenge.*")})
	created := s.Snapshot().TSIGKey("DHCP.").CreateIndex
	apply(t, s, &command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Names: []string{"*.lan"}, Lifetime: time.Hour}, Update: true})
	k := s.Snapshot().TSIGKey("dhcp")
	if string(k.Secret) != tsigSecret || k.Algorithm != "hmac-sha256" || k.Lifetime != time.Hour || k.CreateIndex != created || k.ModifyIndex <= created {
		t.Errorf("the changed key is %+v", *k)
	}
	apply(t, s, &command.SetTSIGKey{Key: dynamic.Key{Name: "dhcp", Algorithm: "hmac-sha512", Names: []string{"*.lan"}}, Update: true})
	if k := s.Snapshot().TSIGKey("dhcp"); string(k.Secret) != tsigSecret || k.Algorithm != "hmac-sha512" {
		t.Errorf("with another algorithm the key is %+v", *k)
	}
	for name, tt := range map[string]struct {
		command command.Command
		want    catalog.Code
	}{
		"a second one":    {&command.SetTSIGKey{Key: tsigKey("dhcp", "*")}, catalog.Conflict},
		"none to change":  {&command.SetTSIGKey{Key: tsigKey("other", "*"), Update: true}, catalog.NotFound},
		"none to delete":  {&command.DeleteTSIGKey{Name: "other"}, catalog.NotFound},
		"a bad algorithm": {&command.SetTSIGKey{Key: dynamic.Key{Name: "x", Secret: make(dynamic.Secret, 32), Names: []string{"*"}}}, catalog.Invalid},
	} {
		if _, err := s.Apply(s.Applied()+1, tt.command); catalog.CodeOf(err) != tt.want {
			t.Errorf("%s: %v", name, err)
		}
	}
	apply(t, s, &command.DeleteTSIGKey{Name: "acme"})

	restored := New()
	if err := restored.Restore(bytes.NewReader(persistedBytes(t, s))); err != nil {
		t.Fatal(err)
	}
	keys, mark := restored.Snapshot().TSIGKeys()
	if _, was := s.Snapshot().TSIGKeys(); len(keys) != 1 || string(keys[0].Secret) != tsigSecret || mark.Index != was.Index {
		t.Errorf("restored: %v at %d", keys, mark.Index)
	}
}

// TestTSIGKeysStayWithServers: followers get neither keys nor a sign of them.
func TestTSIGKeysStayWithServers(t *testing.T) {
	s := atLevelDNS(t)
	changes := s.Changes()
	before := discovery(t, s.Snapshot())
	apply(t, s, &command.SetTSIGKey{Key: tsigKey("dhcp", "*.dhcp")})
	if steps, _, ok := changes.Since(1); !ok || len(steps) > 0 {
		t.Errorf("followers get %d steps, %v", len(steps), ok)
	}
	if after := discovery(t, s.Snapshot()); len(after) != len(before) || bytes.Contains(after, []byte("dhcp")) {
		t.Errorf("followers get %q", after)
	}
}

func TestTSIGKeysNeedTheLevel(t *testing.T) {
	s := New()
	apply(t, s, &command.SetLevel{Level: catalog.LevelDNS - 1, Lineage: catalog.Lineage{1}})
	if _, err := s.Apply(2, &command.SetTSIGKey{Key: tsigKey("dhcp", "*")}); catalog.CodeOf(err) != catalog.Unavailable || s.Snapshot().TakesDNS() == nil {
		t.Errorf("below the level: %v", err)
	}
}
