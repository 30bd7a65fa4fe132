package catalog

// HTTPStatus maps an error code to an HTTP status. Unavailable is 500, not 503: Consul answers 500 without a leader,
// and its official client and Patroni retry only that status.
func (c Code) HTTPStatus() int {
	switch c {
	case Invalid:
		return 400
	case Denied:
		return 403
	case NotFound:
		return 404
	case Conflict:
		return 409
	case TooLarge:
		return 413
	default: // Unavailable, Internal
		return 500
	}
}
