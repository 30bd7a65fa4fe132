package httpapi

import (
	"crypto/rand"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/dynamic"
	"muster/catalog/state"
)

func shapeDNSKey(snap *state.Snapshot, k *dynamic.Key) api.DNSKey {
	out := api.DNSKey{
		Name: k.Name, Algorithm: k.Algorithm, Transfer: k.Transfer, Names: append([]string{}, k.Names...), Records: snap.RecordUsage(k.Name).Records,
		CreateIndex: k.CreateIndex, ModifyIndex: k.ModifyIndex,
	}
	if k.Lifetime > 0 {
		out.Lifetime = k.Lifetime.String()
	}
	return out
}

func (s *Server) listDNSKeys(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		keys, mark := snap.TSIGKeys()
		out := make([]api.DNSKey, len(keys))
		for i, k := range keys {
			out[i] = shapeDNSKey(snap, k)
		}
		return found{value: out, mark: mark, also: snap.RecordsMark()}, nil
	})
}

// setDNSKey makes a key, or with ?update changes one. Without a secret a new key gets a random one, and an old one keeps its own.
func (s *Server) setDNSKey(r *request) (answer, error) {
	name, err := r.name("name")
	if err != nil {
		return answer{}, err
	}
	update, err := r.flag("update")
	if err != nil {
		return answer{}, err
	}
	var in api.DNSKey
	if err := r.decode(&in); err != nil {
		return answer{}, err
	}
	k := dynamic.Key{Name: dynamic.KeyName(name), Algorithm: in.Algorithm, Secret: in.Secret, Transfer: in.Transfer, Names: in.Names}
	if in.Name != "" && dynamic.KeyName(in.Name) != k.Name {
		return answer{}, catalog.Errorf(catalog.Invalid, "Name: %q is not the name in the path, %q", in.Name, name)
	}
	if in.Lifetime != "" {
		if k.Lifetime, err = time.ParseDuration(in.Lifetime); err != nil {
			return answer{}, catalog.Errorf(catalog.Invalid, "Lifetime: %q is not a duration such as 24h", in.Lifetime)
		}
	}
	if !update {
		if k.Algorithm == "" {
			k.Algorithm = dynamic.Algorithms[0]
		}
		if len(k.Secret) == 0 {
			k.Secret = make([]byte, 32)
			if k.Algorithm != dynamic.Algorithms[0] {
				k.Secret = make([]byte, 64)
			}
			_, _ = rand.Read(k.Secret) // it never fails
		}
		if err := k.Check(); err != nil {
			return answer{}, catalog.Errorf(catalog.Invalid, "%w", err)
		}
	}
	if err := s.changeDNS(r, &command.SetTSIGKey{Key: k, Update: update}); err != nil {
		return answer{}, err
	}
	snap := s.deps.State.Snapshot()
	stored := snap.TSIGKey(k.Name)
	if stored == nil {
		return answer{}, catalog.Errorf(catalog.NotFound, "it was written, but somebody has deleted it since")
	}
	out := shapeDNSKey(snap, stored)
	out.Secret = k.Secret // what the request brought or made
	return reply(out), nil
}

// deleteDNSKey deletes a key. The answer is how many records it leaves.
func (s *Server) deleteDNSKey(r *request) (answer, error) {
	name, err := r.name("name")
	if err != nil {
		return answer{}, err
	}
	name = dynamic.KeyName(name)
	left := s.deps.State.Snapshot().RecordUsage(name).Records
	if err := s.changeDNS(r, &command.DeleteTSIGKey{Name: name}); err != nil {
		return answer{}, err
	}
	return reply(struct{ Records int }{left}), nil
}
