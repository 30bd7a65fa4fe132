package apibackend

import (
	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/state"
	"muster/catalog/tags"
)

// contestedClaims lists the claims to each exclusive tag that has a rival, or an instance that is kept out.
func contestedClaims(snap *state.Snapshot) (claims []api.TagClaim) {
	contests, _ := snap.Contests()
	for _, contest := range contests {
		claims = append(claims, claimsIn(contest)...)
	}
	return claims
}

// claimsIn returns the holder first. It returns nothing if nobody contests the holder's claim.
func claimsIn(contest tags.Contest) []api.TagClaim {
	var claims []api.TagClaim
	add := func(c *tags.Claimant, standing api.ClaimStanding) {
		i := c.Instance
		claims = append(claims, api.TagClaim{Service: i.Name, Tag: contest.Tag, Node: i.Node, ID: i.ID, Standing: standing})
	}

	isHeld := contest.Holder != nil && contest.Holder.Claims()
	if isHeld {
		add(contest.Holder, api.ClaimHolder)
	}

	for _, rival := range contest.Rivals {
		switch {
		case rival.Status == catalog.Critical: // the claim of a dead host is outdated
		case rival.Rule.KeptOut():
			add(rival, api.ClaimKeptOut)
		case isHeld && rival.Status.Healthy():
			add(rival, api.ClaimRival)
		}
	}

	if isHeld && len(claims) == 1 {
		return nil
	}
	return claims
}
