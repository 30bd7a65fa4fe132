package operator

import (
	"cmp"
	"context"
	"encoding/base64"
	"net/http"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
)

func (h *handlers) raftConfiguration(*endpoint.Request) (endpoint.Response, error) {
	out := h.Operator.RaftServers()
	out.Servers = convert.Each(out.Servers, func(p api.RaftPeer) api.RaftPeer {
		p.Node, p.ProtocolVersion = cmp.Or(p.Node, "(unknown)"), "3" // Consul's texts; tools match them
		return p
	})
	return endpoint.JSON(out), nil
}

// removeRaftPeer removes the server that ?id or ?address names from the raft configuration.
func (h *handlers) removeRaftPeer(r *endpoint.Request) (endpoint.Response, error) {
	id, address := r.Query.Get("id"), r.Query.Get("address")
	switch {
	case id == "" && address == "":
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "say which server: id=ID or address=IP:PORT")
	case id != "" && address != "":
		return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "id and address cannot be combined")
	case id == "":
		if id = idAt(h.Operator.RaftServers().Servers, address); id == "" {
			return endpoint.Response{}, catalog.Errorf(catalog.NotFound, "address: no server of the raft configuration is at %.100q", address)
		}
	}
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	return endpoint.Response{}, h.Operator.RemoveServer(ctx, id)
}

// idAt returns the ID of the server at an address, or "" if there is none.
func idAt(servers []api.RaftPeer, address string) string {
	for _, server := range servers {
		if server.Address == address {
			return server.ID
		}
	}
	return ""
}

// transferLeader transfers leadership to the server with ?id, or else to the most up-to-date one.
func (h *handlers) transferLeader(r *endpoint.Request) (endpoint.Response, error) {
	ctx, cancel := r.WithHoldTimeout()
	defer cancel()
	if err := h.Operator.TransferLeader(ctx, r.Query.Get("id")); err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.JSON(api.RaftTransfer{Success: true}), nil
}

// maxRelayFactor is Consul's limit.
const maxRelayFactor = 5

// keyringOptions parses ?local-only. It only validates ?relay-factor, which is specific to Serf.
func keyringOptions(r *endpoint.Request) (localOnly bool, err error) {
	relays, err := r.Uint("relay-factor")
	if err != nil {
		return false, err
	}
	if relays > maxRelayFactor {
		return false, catalog.Errorf(catalog.Invalid, "relay-factor: %d is outside 0..%d", relays, maxRelayFactor)
	}
	localOnly, err = r.Flag("local-only")
	if err == nil && localOnly && r.Method != http.MethodGet {
		err = catalog.Errorf(catalog.Invalid, "local-only: works only for listing keys, because changes apply to all datacenters")
	}
	return localOnly, err
}

func (h *handlers) listKeys(r *endpoint.Request) (endpoint.Response, error) {
	localOnly, err := keyringOptions(r)
	if err != nil {
		return endpoint.Response{}, err
	}
	rings, err := h.Operator.Keys(r.Context(), localOnly)
	if err != nil {
		return endpoint.Response{}, err
	}
	for i := range rings {
		rings[i].Keys, rings[i].PrimaryKeys = convert.NonNilMap(rings[i].Keys), convert.NonNilMap(rings[i].PrimaryKeys)
	}
	return endpoint.JSON(convert.NonNil(rings)), nil
}

// changeKeys returns the handler for one kind of keyring change.
func (h *handlers) changeKeys(change func(o Operator, ctx context.Context, key string, localOnly bool) error) endpoint.Handler {
	return func(r *endpoint.Request) (endpoint.Response, error) {
		if _, err := keyringOptions(r); err != nil {
			return endpoint.Response{}, err
		}
		var body struct{ Key string }
		if err := r.Decode(&body); err != nil {
			return endpoint.Response{}, err
		}
		if !validKey(body.Key) { // the error must not quote the key
			return endpoint.Response{}, catalog.Errorf(catalog.Invalid, "Key: is not 16, 24 or 32 bytes in base64, such as `muster keygen` prints")
		}
		return endpoint.Response{}, change(h.Operator, r.Context(), body.Key, r.Header.Get(api.KeysHeader) == api.KeysOfDatacenter)
	}
}

// validKey reports whether key is an AES key in base64.
func validKey(key string) bool {
	raw, err := base64.StdEncoding.DecodeString(key)
	return err == nil && (len(raw) == 16 || len(raw) == 24 || len(raw) == 32)
}
