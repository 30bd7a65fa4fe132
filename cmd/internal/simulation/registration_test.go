package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/cmd/internal/simulation/model"
	"muster/cmd/internal/simulation/plan"
)

// registration is an instance as a user writes it.
type registration struct {
	*model.Definition
	source, check string
	backendPort   int // where its check finds it
	guard         model.Guard
	nodeAddress   string   // of an external one
	rules         []object // with TagRules
	meta          map[string]string
	large         bool // it may be refused for its size
}

func (c *cluster) newRegistration(s plan.Step) registration {
	parts := strings.Split(s.Instance, "-")
	r := registration{source: parts[1], check: parts[2], nodeAddress: cmp.Or(s.NodeAddress, "10.9.0.1"), large: s.LongTag+s.LongNotes > 100_000}
	r.Definition = &model.Definition{
		ID: s.Instance, Service: cmp.Or(s.Service, parts[0]), Address: s.Address, AdminPort: s.AdminPort, Tags: slices.Clone(s.Tags), Zone: s.Zone,
		Priority: cmp.Or(s.Priority, 1), Weight: cmp.Or(s.Weight, 1), TTL: s.TTL, Notes: s.Notes + strings.Repeat("<", s.LongNotes),
		Port:     7100 + 100*slices.Index(plan.Services, parts[0]) + 10*slices.Index(plan.Sources, r.source) + slices.Index(plan.Checks, r.check),
		Interval: map[string]time.Duration{"tcp": time.Second, "http": time.Second, "fast": time.Second, "slow": 10 * time.Second}[r.check],
		Fast:     r.check == "fast" && !s.Unchecked,
	}
	r.Version, r.WANPort = fmt.Sprint(1+s.Version), 1+s.WANPort
	if plan.IsExternal(r.source) {
		r.Check = "up"
	} else if s.Unchecked {
		r.check = "none"
	} else if r.check != "none" {
		r.Check = "service:" + r.ID
	}
	if r.AdminPort > 0 {
		r.AdminPort -= r.Port - 7100 // instances that share an address and a port would share an SRV record
	}
	r.backendPort = r.Port
	r.Port += s.PortShift
	if s.LongTag > 0 {
		filler := "x"
		if r.large {
			filler = "<"
		}
		r.Tags = append(r.Tags, longTag(filler, s.LongTag))
	}
	r.meta = map[string]string{"version": r.Version}
	for n := len(r.meta); n < s.Meta; n++ {
		r.meta[fmt.Sprintf("%0128d", n)] = strings.Repeat("v", 512)
	}
	if r.Service == model.GuardedService {
		r.guard = c.Guard
	}
	return r
}

// longTag returns a tag of the given length. Up to 255 characters it has dots that keep its labels valid.
func longTag(filler string, length int) string {
	tag := []byte(strings.Repeat(filler, length))
	for i := 60; length > 64 && length <= 255 && i < length; i += 60 {
		tag[i] = '.'
	}
	return string(tag)
}

// service returns the fields that files, the agent's API and the catalog share.
func (r registration) service() object {
	s := object{
		"ID": r.ID, "Address": r.Address, "Tags": r.Tags, "Meta": r.meta, "Weights": object{"Passing": r.Weight, "Warning": 1},
		"TaggedAddresses": object{"wan": object{"Address": "192.0.2.1", "Port": r.WANPort}},
		"DNS":             object{"Priority": r.Priority, "TTL": fmt.Sprint(r.TTL, "s")},
	}
	if r.AdminPort == 0 {
		s["Port"] = r.Port
	} else {
		s["Ports"] = []object{{"Name": "main", "Port": r.Port, "Default": true}, {"Name": "admin", "Port": r.AdminPort}}
	}
	if r.Zone != "" {
		s["Locality"] = object{"Region": "eu", "Zone": r.Zone}
	}
	switch r.guard {
	case model.AnswerAll:
		s["Guard"] = object{"WhenAllCritical": "all"}
	case model.Brake:
		s["Guard"] = object{"BrakePercent": 50, "BrakeWindow": model.BrakeWindow.String()}
	case model.LastPassing:
		s["Guard"] = object{"WhenAllCritical": "last_passing", "BrakeWindow": model.BrakeWindow.String()}
	case model.SlowStart:
		s["Guard"] = object{"SlowStart": model.SlowStartTime.String()}
	}
	return s
}

func (r registration) forAgent() object {
	s, check := r.service(), object{"Notes": r.Notes}
	s["Name"], s["TagRules"] = r.Service, append([]object{}, r.rules...) // only an empty list removes rules
	target := fmt.Sprint("127.0.0.1:", r.backendPort)
	switch r.check {
	case "none":
		return s
	case "ttl":
		check["TTL"] = "24h"
	case "http", "fast":
		check["HTTP"] = "http://" + target + "/health"
		if r.check == "http" {
			check["Interval"] = r.Interval.String()
		}
		if r.Address == "" && r.Port == r.backendPort { // DNS hands out the backend's own address and port
			check["HTTP"] = "/health"
		}
		check["Header"] = map[string][]string{"Authorization": {secret("check")}}
	default:
		check["TCP"], check["Interval"] = target, r.Interval.String()
	}
	s["Check"] = check
	return s
}

func (r registration) node() string { return model.ExternalNode(r.ID) }

func (r registration) externalCheck(status model.Status, notes string) object {
	return object{"Node": r.node(), "CheckID": r.Check, "Name": r.Check, "ServiceID": r.ID, "Status": cmp.Or(status, "critical"), "Notes": notes}
}

func (r registration) externalService() object {
	s := r.service()
	s["Service"] = r.Service
	return s
}

func (r registration) forCatalog(status model.Status) string {
	return jsonOf(object{"Node": r.node(), "Address": r.nodeAddress, "Service": r.externalService(), "Check": r.externalCheck(status, r.Notes)})
}

// forTransactions returns a transaction with the given notes, and one that only adds the instance's own. So both the service
// and the check can have the size of a whole request.
func (r registration) forTransactions(status model.Status, notes string) (first, second string) {
	check := func(notes string) object {
		return object{"Check": object{"Verb": "set", "Check": r.externalCheck(status, notes)}}
	}
	return jsonOf([]object{
		{"Node": object{"Verb": "set", "Node": object{"Node": r.node(), "Address": r.nodeAddress}}},
		{"Service": object{"Verb": "set", "Node": r.node(), "Service": r.externalService()}},
		check(notes),
	}), jsonOf([]object{check(r.Notes)})
}
