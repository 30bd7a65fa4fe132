package doctor

import (
	"maps"
	"slices"

	"muster/catalog/api"
	"muster/consensus/gossip"
)

// mismatchRemedies holds the remedies for running agents whose gossip encryption settings do not match. None of them
// needs force-leave.
var mismatchRemedies = map[gossip.Mismatch]string{
	gossip.NoKeyHere: "set encrypt to the key of the others, and restart. While some agents have no key, those with one need " +
		"encrypt_verify_incoming and encrypt_verify_outgoing: false",
	gossip.NoKeyThere: relaxVerifyRemedy,
	gossip.PlainSent:  relaxVerifyRemedy,
	gossip.PlainRefused: "set encrypt_verify_outgoing to true, and restart. Until all agents send encrypted gossip, the others need " +
		"encrypt_verify_incoming: false",
	gossip.OtherKey: "set encrypt to the key that `muster keyring -list` shows on most agents, remove gossip/keyring.json from the data directory, and restart",
}

const relaxVerifyRemedy = "set encrypt_verify_incoming and encrypt_verify_outgoing to false on all agents that have a key, and restart them, until the others have it"

// addKeyRemedy is the first step towards encryption, while some agents have no key.
const addKeyRemedy = "set encrypt on these to the key of the others, and encrypt_verify_incoming and encrypt_verify_outgoing to false"

// evaluateMismatches reports failed members that are running, grouped by the reason why gossip with them fails.
func evaluateMismatches(failed map[gossip.Mismatch][]string) []Finding {
	var out []Finding
	for _, why := range slices.Sorted(maps.Keys(failed)) {
		out = append(out, fail(mismatchRemedies[why], "%s: gossip fails, although the agent there runs: %s", shortList(failed[why]), why)...)
	}
	return out
}

// evaluateEncryption reports the alive members that lag behind in a change from plain to encrypted gossip, with their
// next step. It returns nil if no change is in progress.
func evaluateEncryption(members []api.AgentMember) []Finding {
	by := map[string][]string{}
	for _, m := range members {
		if api.MemberStatus(m.Status) == api.MemberAlive {
			step := m.Tags[api.TagEncryption]
			by[step] = append(by[step], m.Name)
		}
	}
	for _, names := range by {
		slices.Sort(names)
	}
	off, accepted, sent := by[gossip.EncryptionOff.String()], by[gossip.EncryptionAccepted.String()], by[gossip.EncryptionSent.String()]
	behind := func(step int, state string, names []string, remedy string) []Finding {
		return warn(remedy+", and restart them one after the other", "gossip is not fully encrypted (step %d of 3): %s %s", step, state, shortList(names))
	}
	switch old := by[gossip.EncryptionUnknown.String()]; {
	case len(accepted)+len(sent) == 0:
		return nil
	case len(old) > 0:
		return behind(1, "there is an older release on", old, "upgrade these agents first. Then "+addKeyRemedy)
	case len(off) > 0:
		return behind(1, "there is no key on", off, addKeyRemedy)
	case len(accepted) > 0:
		return behind(2, "plain text is sent by", accepted, "when all agents have the same key, set encrypt_verify_outgoing to true on these")
	default:
		return behind(3, "plain text is accepted by", sent, "set encrypt_verify_incoming to true on these")
	}
}
