package services

import (
	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/health"
)

// pastVerdict returns the server's verdict. Servers of level 4 send none, and do not know the tag.
func pastVerdict(p *api.PastInstance, tag string) health.Verdict {
	switch {
	case p.Verdict != "" || p.Status == api.StatusUnknown:
		return health.Verdict(p.Verdict)
	case p.Status == api.StatusDeregistered:
		return health.Deregistered
	case tag != "" && p.Registration != nil && !(&catalog.Instance{Tags: p.Registration.Tags}).HasTag(tag):
		return health.NotSelected
	case p.Kept:
		return health.ByBrake
	}
	return health.Alone(health.Instance{Status: catalog.Status(p.Status)}, health.Settings{})
}
