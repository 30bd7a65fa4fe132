package httpapi

import (
	"net/http"
	"slices"
	"time"

	"muster/catalog/api"
)

// autopilotHealth tells the health of the servers, also by the status code, so that
// load balancers need not read the body.
func (s *Server) autopilotHealth(*request) (answer, error) {
	servers, err := s.serverHealth()
	if err != nil {
		return answer{}, err
	}
	out := api.AutopilotHealth{Servers: each(servers, shapeServerHealth)}
	out.Healthy, out.FailureTolerance = Tolerance(servers)
	a := reply(out)
	if !out.Healthy {
		a.status = http.StatusTooManyRequests
	}
	return a, nil
}

func (s *Server) autopilotState(*request) (answer, error) {
	servers, err := s.serverHealth()
	if err != nil {
		return answer{}, err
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
	return reply(out), nil
}

// serverHealth is the health of the servers with the versions that clients are told.
func (s *Server) serverHealth() ([]ServerHealth, error) {
	servers, err := s.deps.Operator.Health()
	told := slices.Clone(servers)
	for i := range told {
		told[i].told = s.toldVersion(told[i].Version)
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
	unlessZero := func(d time.Duration) string {
		if d == 0 {
			return ""
		}
		return d.String()
	}
	return api.AutopilotServerHealth{
		ClockOffset: unlessZero(h.ClockOff), SlowDisk: unlessZero(h.SlowDisk),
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
		Healthy: h.Healthy, StableSince: h.StableSince.UTC(), Status: status, Meta: nonNilMap(h.Meta), NodeType: "voter",
	}
}
