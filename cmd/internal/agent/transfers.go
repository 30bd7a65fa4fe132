package agent

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/config"
	"muster/dns/transfer"
	"muster/metrics"
)

// buildTransfer builds the zone transfer server. Every server has one, even with DNS or transfers off, because it also
// maintains the zone settings.
func (a *Agent) buildTransfer(cfg *config.Config) (err error) {
	a.transfer, err = transfer.New(a.dnsConfig(cfg), transfer.Deps{
		State: a.state, Ready: a.answersDNS, Raft: a.forwarder,
		Logger: a.logs.With("component", "dns"), Metrics: a.metrics.Secondaries,
	})
	return err
}

func (a *Agent) measureSecondaries() {
	if a.transfer == nil {
		return
	}
	var all []metrics.Secondary
	for _, s := range a.transfer.Secondaries() {
		all = append(all, s.Secondary)
	}
	a.metrics.Secondaries.Set(all)
}

// zoneStats describes the DNS zones and their secondaries.
func (a *Agent) zoneStats() map[string]string {
	out := map[string]string{}
	if serial, ok := a.state.Snapshot().ZoneSerial(); ok {
		out["serial"] = strconv.FormatUint(uint64(serial), 10)
	}
	if keys := a.transfer.Differing(); len(keys) > 0 {
		out["settings_differ"] = strings.Join(keys, ", ")
	}
	for _, s := range a.transfer.Secondaries() {
		text := fmt.Sprintf("serial %d, up to date", s.Serial)
		switch {
		case s.Err != nil:
			text = "error: " + s.Err.Error()
		case s.Lag > 0:
			text = fmt.Sprintf("serial %d, behind for %s", s.Serial, time.Duration(s.Lag*float64(time.Second)).Round(time.Millisecond))
		}
		out["secondary "+s.Address+" "+s.Zone] = text
	}
	return out
}
