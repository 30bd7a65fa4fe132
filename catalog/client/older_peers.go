package client

import (
	"net/http"
	"strings"

	"muster/catalog/api"
)

// codeByText finds the code of an error from an agent of level 5 or lower, which sends no [api.ErrorHeader].
func codeByText(status int, text string) api.ErrorCode {
	switch {
	case status != http.StatusInternalServerError:
		return ""
	case strings.Contains(text, "cannot ask the leader"):
		return api.TokenUnchecked
	case strings.Contains(text, "the write may or may not have been applied"):
		return api.OutcomeUnknown
	}
	return ""
}
