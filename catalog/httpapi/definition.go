package httpapi

import (
	"time"

	"muster/catalog"
	"muster/catalog/api"
)

func shapeDefinition(d *catalog.CheckDefinition) api.CheckDefinition {
	if d == nil {
		return api.CheckDefinition{}
	}
	text := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return d.String()
	}
	out := api.CheckDefinition{
		HTTP: d.HTTP, Header: d.Header, Method: d.Method, Body: d.Body, TLSServerName: d.TLSServerName, TLSSkipVerify: d.TLSSkipVerify,
		TCP: d.TCP, TCPUseTLS: d.TCPUseTLS, UDP: d.UDP, GRPC: d.GRPC, GRPCUseTLS: d.GRPCUseTLS,
		Interval: text(d.Interval), Timeout: text(d.Timeout), DeregisterCriticalServiceAfter: text(d.DeregisterCriticalServiceAfter),
		DNS: d.DNS, DNSName: d.DNSName, ICMP: d.ICMP, Observers: d.Observers,
	}
	if d.Foreign != nil {
		out.NotProbed = d.Foreign.Why
	}
	return out
}

// externalInterval is how often a target is probed whose definition does not say, as by consul-esm.
const externalInterval = 30 * time.Second

// probe returns the definition by which agents are to probe a check of the catalog; nil: they are not to.
func (b *checkBody) probe() *catalog.CheckDefinition {
	d := b.Definition
	if d == nil || d.Kind() == catalog.KindNone {
		return nil
	}
	if d.Interval == 0 {
		d.Interval = externalInterval
	}
	d.Status = "" // that of the registration counts
	problems := d.Validate(true)
	problems = append(problems, d.ValidateObserved()...)
	if len(problems) > 0 { // the check keeps the status that it comes with
		d.Foreign = &catalog.ForeignCheck{Type: string(d.Kind()), Why: problems[0].Error()}
	}
	return d.Probe()
}
