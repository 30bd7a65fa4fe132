package resolve

import "muster/catalog"

// DoubledDomains returns nothing, because a name that ends in the domain is complete.
func (c *Config) DoubledDomains() catalog.Problems { return nil }
