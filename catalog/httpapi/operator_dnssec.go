package httpapi

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/state"
	"muster/catalog/zonekeys"
)

// ZoneSigner makes keys for the DNS zones, and trust anchors of them.
type ZoneSigner interface {
	NewKey() (zonekeys.Key, error)
	Anchors(*zonekeys.Set) ([]api.DNSSECZone, error)
}

// dnssecRoutes are the paths about the keys of the DNS zones.
func (s *Server) dnssecRoutes() []route {
	return []route{
		{template: "/v1/operator/dnssec", place: byServer, methods: map[string]method{
			http.MethodGet: {readsCluster, s.dnssec}, http.MethodPut: {changesCluster, s.changeDNSSEC},
		}},
		{template: "/v1/operator/dnssec/keys", place: byServer, methods: map[string]method{
			http.MethodGet: {changesCluster, s.exportZoneKeys}, http.MethodPut: {changesCluster, s.importZoneKeys},
		}},
	}
}

func (s *Server) dnssec(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		out := api.DNSSEC{Keys: []api.DNSSECKey{}, Zones: []api.DNSSECZone{}}
		set, mark := snap.ZoneKeys()
		if set == nil {
			return found{value: out, mark: mark}, nil
		}
		zones, err := s.deps.Zones.Anchors(set)
		if err != nil {
			return found{}, catalog.Errorf(catalog.Internal, "keys of the DNS zones: %w", err)
		}
		out = api.DNSSEC{
			Signed: true, HoldDown: set.HoldDown.String(), Keys: out.Keys, Zones: zones, ModifyIndex: set.ModifyIndex,
			AwaitsConfirmation: !set.Timed && !set.Confirmed && (set.Find(zonekeys.Coming) != nil || set.Find(zonekeys.Leaving) != nil),
			Restored:           snap.ZoneKeysRestored(),
		}
		for i := range set.Keys {
			k := &set.Keys[i]
			shown := api.DNSSECKey{KeyTag: k.Tag(), State: string(k.State), Since: k.Since, Created: k.Created}
			if at, known := set.Due(k); known {
				shown.Next = &at
			}
			out.Keys = append(out.Keys, shown)
		}
		return found{value: out, mark: mark}, nil
	})
}

// dnssecBody says what is to become of the signatures.
type dnssecBody struct {
	Action   string
	HoldDown time.Duration
	Timed    bool
}

func (s *Server) changeDNSSEC(r *request) (answer, error) {
	var body dnssecBody
	if err := r.decode(&body); err != nil {
		return answer{}, err
	}
	if !slices.Contains([]string{"enable", "roll", "confirm", "disable"}, body.Action) {
		return answer{}, catalog.Errorf(catalog.Invalid, "Action: %.40q is not one of enable, roll, confirm and disable", body.Action)
	}
	snap := s.deps.State.Snapshot()
	if err := snap.TakesZoneKeys(); err != nil {
		return answer{}, err
	}
	was := snap.ZoneKeySet()
	if was == nil && body.Action != "enable" {
		return answer{}, catalog.Errorf(catalog.Conflict, "the DNS zones are not signed")
	}
	next, err := s.nextZoneKeys(was, &body)
	if err != nil {
		return answer{}, err
	}
	return s.setZoneKeys(r, was, next)
}

// nextZoneKeys returns the keys after an action, nil for none.
func (s *Server) nextZoneKeys(was *zonekeys.Set, body *dnssecBody) (next *zonekeys.Set, err error) {
	now := time.Now().UTC()
	switch body.Action {
	case "enable", "roll":
		if was != nil && body.Action == "enable" {
			return nil, catalog.Errorf(catalog.Conflict, "the DNS zones are signed already")
		}
		key, err := s.deps.Zones.NewKey()
		if err != nil {
			return nil, err
		}
		if was == nil {
			next := zonekeys.New(key, cmp.Or(body.HoldDown, zonekeys.DefaultHoldDown), now)
			if err := next.Valid(); err != nil {
				return nil, catalog.Errorf(catalog.Invalid, "HoldDown: %w", err)
			}
			return next, nil
		}
		next, err = was.Roll(key, body.Timed, now)
		if err != nil {
			return nil, catalog.Errorf(catalog.Conflict, "%w", err)
		}
	case "confirm":
		if next, err = was.Confirm(); err != nil {
			return nil, catalog.Errorf(catalog.Conflict, "%w", err)
		}
	}
	return next, nil // none to disable
}

func (s *Server) setZoneKeys(r *request, was, next *zonekeys.Set) (answer, error) {
	c := &command.SetZoneKeys{Keys: next}
	if was != nil {
		c.Index = was.ModifyIndex
	}
	res, err := s.apply(r, c)
	if err == nil && !res.OK {
		err = catalog.Errorf(catalog.Conflict, "the keys of the DNS zones have just changed; look at them and try again")
	}
	return answer{}, err
}

// exportZoneKeys answers with the private keys, for another datacenter or a name server that signs the zones by itself.
func (s *Server) exportZoneKeys(r *request) (answer, error) {
	return s.read(r, func(snap *state.Snapshot) (found, error) {
		set, mark := snap.ZoneKeys()
		if set == nil {
			return found{}, catalog.Errorf(catalog.NotFound, "the DNS zones are not signed")
		}
		return found{value: set, mark: mark}, nil
	})
}

// importZoneKeys replaces the keys by those of another datacenter.
func (s *Server) importZoneKeys(r *request) (answer, error) {
	next := new(zonekeys.Set)
	if err := json.Unmarshal(r.body, next); err != nil {
		return answer{}, catalog.Errorf(catalog.Invalid, "the body is not what muster dnssec export prints: %w", err)
	}
	if err := next.Valid(); err != nil {
		return answer{}, catalog.Errorf(catalog.Invalid, "%w", err)
	}
	if _, err := s.deps.Zones.Anchors(next); err != nil {
		return answer{}, catalog.Errorf(catalog.Invalid, "%w", err)
	}
	snap := s.deps.State.Snapshot()
	if err := snap.TakesZoneKeys(); err != nil {
		return answer{}, err
	}
	return s.setZoneKeys(r, snap.ZoneKeySet(), next)
}
