package apibackend

import (
	"muster/catalog/api"
	"muster/catalog/state"
	"muster/catalog/tags"
)

// contestedRole is an exclusive tag that some instance claims without having it, or whose holder's claim is broken.
type contestedRole struct {
	tags.Role
	standings []tags.Standing
}

func contestedRoles(snap *state.Snapshot) (roles []contestedRole) {
	contests, _ := snap.Contests()
	for _, contest := range contests {
		roles = append(roles, contestedRole{Role: contest.Role, standings: standingsIn(snap, contest.Role)})
	}
	return roles
}

// standingsIn returns where each instance of a role's service stands.
func standingsIn(snap *state.Snapshot, role tags.Role) []tags.Standing {
	var service []*tags.Claimant
	for _, e := range snap.Entries(role.Service) {
		service = append(service, tags.NewClaimant(e.Instance, role.Tag, e.Checks))
	}
	return tags.Standings(role.Tag, service)
}

// contestedClaims lists the claims to each exclusive tag that has a rival, or an instance that is kept out.
func contestedClaims(snap *state.Snapshot) (claims []api.TagClaim) {
	for _, role := range contestedRoles(snap) {
		claims = append(claims, claimsIn(role)...)
	}
	return claims
}

// claimsIn returns the holder first. It returns nothing if nobody contests the holder's claim.
func claimsIn(role contestedRole) []api.TagClaim {
	var holder, others []api.TagClaim
	for _, s := range role.standings {
		claim := api.TagClaim{Service: s.Instance.Name, Tag: role.Tag, Node: s.Instance.Node, ID: s.Instance.ID}

		switch s.Place {
		case tags.Holder:
			claim.Standing = api.ClaimHolder
			holder = append(holder, claim)
		case tags.Rival:
			claim.Standing = api.ClaimRival
			others = append(others, claim)
		case tags.KeptOut:
			claim.Standing = api.ClaimKeptOut
			claim.Force = forceVerdict(s.Obstacle)
			others = append(others, claim)
		}
	}

	if len(others) == 0 {
		return nil
	}
	return append(holder, others...)
}

func forceVerdict(obstacle tags.Obstacle) api.ForceVerdict {
	switch obstacle {
	case tags.NoObstacle:
		return api.ForceAllowed
	case tags.HealthyHolder:
		return api.ForceHealthyHolder
	case tags.InMaintenance:
		return api.ForceMaintenance
	}
	return api.ForceUnfit
}
