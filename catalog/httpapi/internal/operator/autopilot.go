package operator

import (
	"math"
	"net/http"
	"slices"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/command"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/pkg/decode"
	"muster/catalog/state"
)

func (h *handlers) autopilotConfig(r *endpoint.Request) (endpoint.Response, error) {
	return r.Read(func(snap *state.Snapshot) (endpoint.Result, error) {
		c, index := snap.Autopilot()
		return endpoint.Result{Index: index, Value: api.AutopilotConfig{
			CleanupDeadServers: c.CleanupDeadServers, LastContactThreshold: c.LastContactThreshold.String(),
			MaxTrailingLogs: c.MaxTrailingLogs, MinQuorum: c.MinQuorum,
			ServerStabilizationTime: c.ServerStabilizationTime.String(),
			CreateIndex:             c.CreateIndex, ModifyIndex: c.ModifyIndex,
		}}, nil
	})
}

// autopilotBody replaces all settings. Omitted ones get their defaults.
type autopilotBody struct {
	CleanupDeadServers      bool
	LastContactThreshold    time.Duration
	MaxTrailingLogs         int
	MinQuorum               int
	ServerStabilizationTime time.Duration
}

// rejectEnterpriseSettings rejects autopilot settings of Consul Enterprise. Ignoring them would silently do something
// other than what was asked.
func rejectEnterpriseSettings(key decode.ForeignKey) (refusal string, known bool) {
	enterprise := map[string]bool{"redundancyzonetag": true, "disableupgrademigration": true, "upgradeversiontag": true}
	return endpoint.RejectEnterpriseKey(enterprise, key.Path, key.Empty)
}

// setAutopilotConfig replaces the settings. With ?cas it does so only if ModifyIndex matches. It responds with true or
// false.
func (h *handlers) setAutopilotConfig(r *endpoint.Request) (endpoint.Response, error) {
	cas, err := r.Uint("cas")
	if err != nil {
		return endpoint.Response{}, err
	}
	d := catalog.DefaultAutopilot()
	body := autopilotBody{
		CleanupDeadServers: d.CleanupDeadServers, LastContactThreshold: d.LastContactThreshold, MaxTrailingLogs: int(d.MaxTrailingLogs),
		MinQuorum: int(d.MinQuorum), ServerStabilizationTime: d.ServerStabilizationTime,
	}
	if err := r.DecodeWith(&body, rejectEnterpriseSettings); err != nil {
		return endpoint.Response{}, err
	}
	if body.MaxTrailingLogs == 0 { // clients with plain structs send zero for "unset"
		body.MaxTrailingLogs = int(d.MaxTrailingLogs)
	}
	if err := body.validate(); err != nil {
		return endpoint.Response{}, err
	}
	return r.ApplyAndReply(&command.SetAutopilot{
		Config: catalog.Autopilot{
			CleanupDeadServers: body.CleanupDeadServers, LastContactThreshold: body.LastContactThreshold,
			MaxTrailingLogs: uint64(body.MaxTrailingLogs), MinQuorum: uint(body.MinQuorum),
			ServerStabilizationTime: body.ServerStabilizationTime,
		},
		CAS: r.Has("cas"), Index: cas,
	})
}

// validate rejects settings under which no server could ever be healthy.
func (b *autopilotBody) validate() error {
	switch {
	case b.LastContactThreshold <= 0:
		return catalog.Errorf(catalog.Invalid, "LastContactThreshold: %v must be greater than 0", b.LastContactThreshold)
	case b.MaxTrailingLogs < 0:
		return catalog.Errorf(catalog.Invalid, "MaxTrailingLogs: %d is negative", b.MaxTrailingLogs)
	case b.MinQuorum < 0 || b.MinQuorum > math.MaxUint16:
		return catalog.Errorf(catalog.Invalid, "MinQuorum: %d is outside 0..%d", b.MinQuorum, math.MaxUint16)
	case b.ServerStabilizationTime < 0:
		return catalog.Errorf(catalog.Invalid, "ServerStabilizationTime: %v is negative", b.ServerStabilizationTime)
	}
	return nil
}

// autopilotHealth reports the health of the servers. The status code reflects it, so load balancers need not read the
// body.
func (h *handlers) autopilotHealth(*endpoint.Request) (endpoint.Response, error) {
	servers, err := h.serverHealth()
	if err != nil {
		return endpoint.Response{}, err
	}
	out := api.AutopilotHealth{Servers: convert.NonNil(servers), Size: h.Operator.Size()}
	out.Healthy, out.FailureTolerance = Tolerance(servers)
	res := endpoint.JSON(out)
	if !out.Healthy {
		res.Status = http.StatusTooManyRequests
	}
	return res, nil
}

func (h *handlers) autopilotState(*endpoint.Request) (endpoint.Response, error) {
	servers, err := h.serverHealth()
	if err != nil {
		return endpoint.Response{}, err
	}
	out := api.AutopilotState{Servers: map[string]api.AutopilotServer{}, Voters: []string{}}
	out.Healthy, out.FailureTolerance = Tolerance(servers)
	out.OptimisticFailureTolerance = out.FailureTolerance
	for _, s := range servers {
		server := convertAutopilotServer(s)
		out.Servers[s.ID] = server
		if s.Leader {
			out.Leader = s.ID
		}
		if s.Voter {
			out.Voters = append(out.Voters, s.ID)
		}
	}
	return endpoint.JSON(out), nil
}

// serverHealth returns the health of the servers, with the versions that clients see.
func (h *handlers) serverHealth() ([]api.AutopilotServerHealth, error) {
	servers, err := h.Operator.Health()
	reported := slices.Clone(servers)
	for i := range reported {
		reported[i].Version = convert.Version(h.ConsulVersion, reported[i].MusterVersion)
	}
	return reported, err
}

// Tolerance reports whether all servers are healthy and vote, and how many healthy voters can fail without losing the quorum.
func Tolerance(servers []api.AutopilotServerHealth) (healthy bool, spare int) {
	voters, healthyVoters := 0, 0
	healthy = len(servers) > 0
	for _, h := range servers {
		healthy = healthy && h.Healthy && h.Voter
		if h.Voter {
			voters++
			if h.Healthy {
				healthyVoters++
			}
		}
	}
	return healthy, max(0, healthyVoters-(voters/2+1))
}

func convertAutopilotServer(h api.AutopilotServerHealth) api.AutopilotServer {
	status := "non-voter"
	switch {
	case h.Leader:
		status = "leader"
	case h.Voter:
		status = "voter"
	}
	return api.AutopilotServer{
		ID: h.ID, Name: h.Name, Address: h.Address, NodeStatus: h.SerfStatus, Version: h.Version, MusterVersion: h.MusterVersion,
		LastContact: h.LastContact, LastTerm: h.LastTerm, LastIndex: h.LastIndex,
		Healthy: h.Healthy, StableSince: h.StableSince, Status: status, Meta: map[string]string{}, NodeType: "voter",
	}
}
