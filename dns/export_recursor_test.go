package dns

// WithoutHedges turns off hedged requests to the current recursors, so that tests can count queries on a slow machine.
func (h *Handler) WithoutHedges() *Handler {
	h.current.Load().recursor.DisableHedging()
	return h
}
