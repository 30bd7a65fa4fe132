package client

// In returns a client for the same agent whose requests default to the given datacenter.
func (c *Client) In(datacenter string) *Client {
	scoped := *c
	scoped.datacenter = datacenter
	return &scoped
}
