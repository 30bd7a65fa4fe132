package endpoint

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"muster/catalog"
)

// switches are the query parameters that Consul turns on whatever their value is. Clients rely on that, and send values
// such as "yes". But whoever writes ?recurse=false does not want a whole tree deleted.
var switches = [...]string{"recurse", "keys", "locked", "raw", "stale", "consistent", "cached", "expanded", "pretty"}

// parseQuery returns a request's parameters without the switches that are turned off. They are also missing from the URL
// of the returned request, so they stay off wherever that is forwarded to.
func parseQuery(r *http.Request) (*http.Request, url.Values, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		// The parser's error would quote the query, which may contain a token.
		return nil, nil, catalog.Errorf(catalog.Invalid, "the query string is malformed")
	}

	given := len(query)
	for _, name := range switches {
		if slices.ContainsFunc(query[name], meansOff) {
			query.Del(name)
		}
	}

	if len(query) < given {
		r = r.Clone(r.Context())
		r.URL.RawQuery = query.Encode()
	}
	return r, query, nil
}

func meansOff(value string) bool {
	switch strings.ToLower(value) {
	case "false", "f", "0", "no", "n", "off":
		return true
	}
	return false
}
