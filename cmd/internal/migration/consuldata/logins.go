package consuldata

import (
	"encoding/json"
	"fmt"
	"time"

	"muster/catalog/acl"
)

// AuthMethod is an auth method of any type.
type AuthMethod struct {
	Name, Type, DisplayName, Description, TokenLocality string
	MaxTokenTTL                                         time.Duration
	Config                                              map[string]any // as its author has written it
}

// Method converts the row. It fails for a type or a key that muster lacks.
func (m *AuthMethod) Method() (acl.AuthMethod, error) {
	body, err := json.Marshal(map[string]any{"Type": m.Type, "Config": forJSON(m.Config)})
	if err != nil {
		return acl.AuthMethod{}, err
	}
	out, err := acl.DecodeMethod(body)
	out.Name, out.DisplayName, out.Description, out.TokenLocality, out.MaxTokenTTL = m.Name, m.DisplayName, m.Description, m.TokenLocality, m.MaxTokenTTL
	return out, err
}

// forJSON converts what msgpack decodes without a type. Its strings may be bytes, and the keys of its maps anything.
func forJSON(v any) any {
	switch v := v.(type) {
	case []byte:
		return string(v)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = forJSON(v[i])
		}
		return out
	case map[string]any:
		return mapForJSON(v)
	case map[any]any:
		return mapForJSON(v)
	}
	return v
}

func mapForJSON[K comparable](m map[K]any) map[string]any {
	out := make(map[string]any, len(m))
	for key, value := range m {
		out[fmt.Sprint(key)] = forJSON(value)
	}
	return out
}
