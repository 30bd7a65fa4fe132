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
		c, mark := snap.Autopilot()
		return endpoint.Result{Mark: mark, Value: api.AutopilotConfig{
			CleanupDeadServers: c.CleanupDeadServers, LastContactThreshold: c.LastContactThreshold.String(),
			MaxTrailingLogs: c.MaxTrailingLogs, MinQuorum: c.MinQuorum,
			ServerStabilizationTime: c.ServerStabilizationTime.String(),
			CreateIndex:             c.CreateIndex, ModifyIndex: c.ModifyIndex,
		}}, nil
	})
}

// autopilotBody is the body that replaces the settings. What it leaves out gets its default.
type autopilotBody struct {
	CleanupDeadServers      bool
	LastContactThreshold    time.Duration
	MaxTrailingLogs         int
	MinQuorum               int
	ServerStabilizationTime time.Duration
}

// foreignAutopilotKey judges the keys that autopilotBody lacks: Consul Enterprise
// has them, and to ignore them would be to do something else than was asked.
func foreignAutopilotKey(key decode.ForeignKey) (refusal string, known bool) {
	foreign := map[string]bool{"redundancyzonetag": true, "disableupgrademigration": true, "upgradeversiontag": true}
	return endpoint.RejectEnterpriseKey(foreign, key.Path, key.Idle)
}

// setAutopilotConfig replaces the settings, with ?cas only if ModifyIndex is that; it answers whether it did.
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
	if err := r.DecodeWith(&body, foreignAutopilotKey); err != nil {
		return endpoint.Response{}, err
	}
	if body.MaxTrailingLogs == 0 { // how clients with plain structs say nothing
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

// validate refuses settings by which no server could ever count as healthy.
func (b *autopilotBody) validate() error {
	switch {
	case b.LastContactThreshold <= 0:
		return catalog.Errorf(catalog.Invalid, "LastContactThreshold: %v is not over 0", b.LastContactThreshold)
	case b.MaxTrailingLogs < 0:
		return catalog.Errorf(catalog.Invalid, "MaxTrailingLogs: %d is negative", b.MaxTrailingLogs)
	case b.MinQuorum < 0 || b.MinQuorum > math.MaxUint16:
		return catalog.Errorf(catalog.Invalid, "MinQuorum: %d is outside 0..%d", b.MinQuorum, math.MaxUint16)
	case b.ServerStabilizationTime < 0:
		return catalog.Errorf(catalog.Invalid, "ServerStabilizationTime: %v is negative", b.ServerStabilizationTime)
	}
	return nil
}

// autopilotHealth tells the health of the servers, also by the status code, so that
// load balancers need not read the body.
func (h *handlers) autopilotHealth(*endpoint.Request) (endpoint.Response, error) {
	servers, err := h.serverHealth()
	if err != nil {
		return endpoint.Response{}, err
	}
	out := api.AutopilotHealth{Servers: convert.Each(servers, shapeServerHealth)}
	out.Healthy, out.FailureTolerance = Tolerance(servers)
	a := endpoint.JSON(out)
	if !out.Healthy {
		a.Status = http.StatusTooManyRequests
	}
	return a, nil
}

func (h *handlers) autopilotState(*endpoint.Request) (endpoint.Response, error) {
	servers, err := h.serverHealth()
	if err != nil {
		return endpoint.Response{}, err
	}
	out := api.AutopilotState{Servers: map[string]api.AutopilotServer{}, Voters: []string{}}
	out.Healthy, out.FailureTolerance = Tolerance(servers)
	out.OptimisticFailureTolerance = out.FailureTolerance
	for _, h := range servers {
		server := shapeAutopilotServer(h)
		out.Servers[h.ID] = server
		if h.Leader {
			out.Leader = h.ID
		}
		if h.Voter {
			out.Voters = append(out.Voters, h.ID)
		}
	}
	return endpoint.JSON(out), nil
}

// serverHealth is the health of the servers with the versions that clients are told.
func (h *handlers) serverHealth() ([]ServerHealth, error) {
	servers, err := h.Operator.Health()
	told := slices.Clone(servers)
	for i := range told {
		told[i].told = convert.Version(h.ConsulVersion, told[i].Version)
	}
	return told, err
}

// Tolerance reports whether all servers are healthy, and how many healthy voters
// may be lost while those that are left are still a quorum.
func Tolerance(servers []ServerHealth) (healthy bool, spare int) {
	voters, healthyVoters := 0, 0
	healthy = len(servers) > 0
	for _, h := range servers {
		healthy = healthy && h.Healthy
		if h.Voter {
			voters++
			if h.Healthy {
				healthyVoters++
			}
		}
	}
	return healthy, max(0, healthyVoters-(voters/2+1))
}

func shapeServerHealth(h ServerHealth) api.AutopilotServerHealth {
	return api.AutopilotServerHealth{
		ClockOffset: convert.OptionalDuration(h.ClockOff), SlowDisk: convert.OptionalDuration(h.SlowDisk),
		ID: h.ID, Name: h.Name, Address: h.Address, SerfStatus: h.Status.String(), Version: h.told, MusterVersion: h.Version, Leader: h.Leader,
		LastContact: h.LastContact.String(), LastTerm: h.LastTerm, LastIndex: h.LastIndex,
		Healthy: h.Healthy, Problem: h.Problem, Voter: h.Voter, StableSince: h.StableSince.UTC(),
	}
}

func shapeAutopilotServer(h ServerHealth) api.AutopilotServer {
	status := "non-voter"
	switch {
	case h.Leader:
		status = "leader"
	case h.Voter:
		status = "voter"
	}
	return api.AutopilotServer{
		ID: h.ID, Name: h.Name, Address: h.Address, NodeStatus: h.Status.String(), Version: h.told, MusterVersion: h.Version,
		LastContact: h.LastContact.String(), LastTerm: h.LastTerm, LastIndex: h.LastIndex,
		Healthy: h.Healthy, StableSince: h.StableSince.UTC(), Status: status, Meta: convert.NonNilMap(h.Meta), NodeType: "voter",
	}
}
