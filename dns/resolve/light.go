package resolve

// This file leaves light addresses, such as that of a canary, out of most answers. [balance.Light] has the rule.

import (
	"net/netip"
	"slices"

	"muster/dns/balance"
)

// lightOf returns the wheel for the addresses of some candidates, or nil if every answer has them all. shares has the
// combined weight of the instances at each address.
//
// The measure is the heaviest instance, and not the heaviest address. Otherwise five instances on one host would make a
// sixth one light, although nobody has set a weight.
func (l *lookup) lightOf(in []candidate, shares []balance.Share) *balance.Light {
	weights := balance.Weights{Lowest: maxWeight}
	for i := range in {
		weights = weights.Union(balance.Weights{Lowest: in[i].weight, Highest: in[i].weight})
	}

	l.snap.setWeights(weights)
	if !weights.MayBeLight() {
		return nil
	}

	l.snap.markCoupled(true) // also if most are light, because one more heavy instance can end that
	if hasHeavyInDoubt(in, weights) {
		return nil
	}
	return balance.NewLight(shares, weights.Highest)
}

// hasHeavyInDoubt reports whether an instance that every answer has may not work. No address is light then.
//
// Suppose that both stable instances have died, and a brake keeps them in DNS. Their healthy canary is the only address
// that works, so it must not be missing from nine answers of ten.
func hasHeavyInDoubt(in []candidate, weights balance.Weights) bool {
	return slices.ContainsFunc(in, func(c candidate) bool {
		inDoubt := c.kept || c.late || c.outOfReach
		return inDoubt && !weights.IsLight(c.weight)
	})
}

// usesLight reports whether the answer may leave out light addresses. A limit draws by weight itself, and would count
// their weights twice. addressLimit is that of the instances.
func (l *lookup) usesLight(addressLimit int) bool {
	hasUDPLimit := l.limited && l.cfg.UDPAnswerLimit > 0
	hasLimit := addressLimit > 0 || l.cfg.ARecordLimit > 0 || hasUDPLimit
	return !hasLimit && !l.unlimited && !l.allAddresses
}

// cacheDrawsLight reports whether the answer keeps all its addresses, because the cache draws for each reply. A signed
// answer cannot lose records afterwards.
func (l *lookup) cacheDrawsLight() bool { return l.snap.Dependencies != nil && !l.signed }

// drawLight returns the addresses of one answer, and their shares. It modifies its arguments.
func (l *lookup) drawLight(light *balance.Light, addrs []netip.Addr, shares []balance.Share) ([]netip.Addr, []balance.Share) {
	spots, chances := light.Answers()
	spot := spots[l.pickOne(chances)]
	l.drewLight = true

	kept := 0
	for i := range addrs {
		if light.Has(spot, i) {
			addrs[kept] = addrs[i]
			shares[kept] = shares[i]
			kept++
		}
	}
	return addrs[:kept], shares[:kept]
}

// explainLight records which candidates have a light address. indexes gives each address's index on the wheel.
func (l *lookup) explainLight(light *balance.Light, in []candidate, indexes map[netip.Addr]int, qtype uint16) {
	if l.step == nil {
		return
	}

	for _, c := range in {
		if frequency := light.Frequency(indexes[c.at.of(qtype)]); frequency < 1 {
			c.seen.markLight(frequency)
		}
	}
}
