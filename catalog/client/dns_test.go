package client

import (
	"testing"

	"muster/catalog/api"
	"muster/catalog/httpapi"
)

// echo is an Explainer that returns the question.
type echo struct{}

func (echo) Explain(name, qtype string, tcp bool) (api.Explanation, error) {
	return api.Explanation{Name: name, Type: qtype, TCP: tcp}, nil
}

func (echo) Exceptions() api.DNSExceptions { return api.DNSExceptions{} }

func (echo) Flush(name string) (int, error) { return len(name), nil }

func TestFlushDNS(t *testing.T) {
	c := newAgent(t, func(d *httpapi.Deps) { d.DNS = echo{} }).client()
	for name, want := range map[string]int{"": len("."), "a&b.example": 11} {
		if got, err := c.FlushDNS(t.Context(), name); err != nil || got != want {
			t.Errorf("%q: %d, %v, want %d", name, got, err, want)
		}
	}
}

func TestExplain(t *testing.T) {
	c := newAgent(t, func(d *httpapi.Deps) { d.DNS = echo{} }).client()
	for _, want := range []api.Explanation{{Name: "a b&c", Type: "A"}, {Name: "x.", Type: "srv", TCP: true}} {
		got, err := c.Explain(t.Context(), want.Name, want.Type, want.TCP)
		if err != nil || got.Name != want.Name || got.Type != want.Type || got.TCP != want.TCP {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	}
	if got, err := c.Explain(t.Context(), "a", "", false); err != nil || got.Type != "A" {
		t.Errorf("without a type: %+v, %v", got, err)
	}
}
