package catalog

import (
	"net/url"
	"regexp"
	"strings"

	"muster/catalog/acl"
)

// urlParameter matches one query parameter of a URL inside other text.
var urlParameter = regexp.MustCompile(`[?&][\w%.-]+=[^?&#\s"'\\]*[^?&#\s"'\\:,]`)

// HideURLTokens replaces the values of parameters such as ?token= and &access_token= in all URLs of a text.
func HideURLTokens(text string) string {
	if !strings.Contains(text, "?") {
		return text
	}
	return urlParameter.ReplaceAllStringFunc(text, func(parameter string) string {
		spelling, _, _ := strings.Cut(parameter, "=")
		if name, err := url.QueryUnescape(spelling); err != nil || !strings.HasSuffix(strings.ToLower(name), "token") {
			return parameter
		}
		return spelling + "=" + acl.Hidden
	})
}
