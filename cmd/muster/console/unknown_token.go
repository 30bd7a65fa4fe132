package console

import (
	"strings"

	"muster/catalog/acl"
)

// mentionsUnknownToken goes by the text, because some commands reword the agent's error as Consul does.
func mentionsUnknownToken(err error) bool {
	return strings.Contains(err.Error(), acl.ErrNotFound.Error())
}

// unknownTokenHint explains the error "ACL not found" if the agent has answered with it, and returns "" otherwise. The
// agent cannot say more itself, because clients of Consul match those words.
func (con *Console) unknownTokenHint() string {
	if con.client == nil || !con.client.TokenUnknown() {
		return ""
	}

	source := con.sentTokenSource()
	if source == "" {
		return ""
	}
	return "The cluster does not know the token. It may be mistyped, deleted or expired, or belong to another cluster." +
		"\nThe token came from " + source + "."
}

// sentTokenSource says where the token of the command's requests came from. It returns "" if they need no token.
func (con *Console) sentTokenSource() string {
	if con.tokenSource != "" || con.own == nil {
		return con.tokenSource
	}

	if file, sent := con.own.sentFile.Load().(string); sent {
		return "the file " + file + ", because you named no other"
	}
	return "the agent's setting acl.tokens.default, because the command sent none"
}
