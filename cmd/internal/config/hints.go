package config

import (
	"fmt"

	"muster/catalog"
)

// hints returns suggestions for definitions that are valid as they are. Unlike warnings, they are only for `muster
// validate`, so a running agent does not log them.
func (b *builder) hints() (hints []string) {
	for _, s := range b.sources {
		for _, service := range s.services() {
			for n, rule := range service.def.TagRules {
				if !rule.MayNeedSinglePrimary() {
					continue
				}

				at := fmt.Sprintf("%s.tag_rules[%d].exclusive", service.at, n)
				text := "a former primary with old data can get this tag back. To prevent that, " + catalog.SinglePrimaryAdvice
				hints = append(hints, s.pos.Problem(at, text).Error())
			}
		}
	}
	return hints
}
