package dns

import (
	"testing"

	"github.com/miekg/dns"

	"muster/catalog/state"
	"muster/dns/internal/wire"
	"muster/dns/resolve"
	"muster/metrics"
)

type empty struct{}

func (empty) View() resolve.View {
	return resolve.View{Snapshot: state.New().Snapshot(), Ready: true}
}

// TestPanicIsServfail checks that a panic fails only one query.
func TestPanicIsServfail(t *testing.T) {
	h, err := NewHandler(resolve.DefaultConfig(), empty{}, Deps{Metrics: metrics.New(metrics.Build{}).DNS})
	if err != nil {
		t.Fatal(err)
	}
	r := h.answer(t.Context(), h.current.Load(), wire.Header{ID: 7, RD: true}, nil, new(query), dns.RcodeSuccess) // a query without a message
	m := new(dns.Msg)
	if err := m.Unpack(r.msg); err != nil || m.Id != 7 || m.Rcode != dns.RcodeServerFailure || r.rcode != m.Rcode || r.reason.Kind != resolve.InternalError {
		t.Errorf("%s (%v), code %d, %s", m, err, r.rcode, r.reason)
	}
}
