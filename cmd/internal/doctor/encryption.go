package doctor

import (
	"maps"
	"slices"

	"muster/catalog/api"
	"muster/consensus/gossip"
)

// mismatches say what to do about agents that run but do not understand each other. None of them is to be forced out.
var mismatches = map[gossip.Mismatch]string{
	gossip.NoKeyHere: "set encrypt to the key of the others, and restart. While some agents have no key, those with one need " +
		"encrypt_verify_incoming and encrypt_verify_outgoing: false",
	gossip.NoKeyThere: stepBack,
	gossip.PlainSent:  stepBack,
	gossip.PlainRefused: "set encrypt_verify_outgoing to true, and restart. Until all agents send encrypted gossip, the others need " +
		"encrypt_verify_incoming: false",
	gossip.OtherKey: "set encrypt to the key that `muster keyring -list` shows on most agents, remove gossip/keyring.json from the data directory, and restart",
}

const stepBack = "set encrypt_verify_incoming and encrypt_verify_outgoing to false on all agents that have a key, and restart them, until the others have it"

// firstStep gives an agent a key while others have none.
const firstStep = "set encrypt on these to the key of the others, and encrypt_verify_incoming and encrypt_verify_outgoing to false"

// judgeMismatches is about failed members that run, by why the agent does not understand them.
func judgeMismatches(failed map[gossip.Mismatch][]string) []Finding {
	var out []Finding
	for _, why := range slices.Sorted(maps.Keys(failed)) {
		out = append(out, fail(mismatches[why], "%s: gossip fails, although the agent there runs: %s", some(failed[why]), why)...)
	}
	return out
}

// judgeEncryption is about living members on their way from plain to encrypted gossip: who is behind, and with which
// step. nil: none is on the way.
func judgeEncryption(members []api.AgentMember) []Finding {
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
		return warn(remedy+", and restart them one after the other", "gossip is not fully encrypted (step %d of 3): %s %s", step, state, some(names))
	}
	switch old := by[gossip.EncryptionUnknown.String()]; {
	case len(accepted)+len(sent) == 0:
		return nil
	case len(old) > 0:
		return behind(1, "there is an older release on", old, "upgrade these agents first. Then "+firstStep)
	case len(off) > 0:
		return behind(1, "there is no key on", off, firstStep)
	case len(accepted) > 0:
		return behind(2, "plain text is sent by", accepted, "when all agents have the same key, set encrypt_verify_outgoing to true on these")
	default:
		return behind(3, "plain text is accepted by", sent, "set encrypt_verify_incoming to true on these")
	}
}
