package dns

// WithoutHedges makes the present recursors of a handler ask nobody else because a reply is late, so that
// tests may count questions on machines that stall.
func (h *Handler) WithoutHedges() *Handler {
	h.current.Load().recursor.DisableHedging()
	return h
}
