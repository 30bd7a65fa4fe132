package console

import (
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
)

func tokenFileFlag() cli.Flag {
	return &cli.StringFlag{Name: "token-file", Usage: "read the token from `FILE`; overrides -token (or MUSTER_HTTP_TOKEN_FILE, CONSUL_HTTP_TOKEN_FILE)"}
}

// token returns the token to send. As in Consul, a token file overrides a token, whether they come from flags or
// variables.
func (con *Console) token(c *cli.Context) (string, error) {
	file, from := con.Setting(c, "token-file", "HTTP_TOKEN_FILE")
	if file == "" {
		token, _ := con.Setting(c, "token", "HTTP_TOKEN")
		return token, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("%s: %w", from, err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" || strings.ContainsAny(token, "\r\n") {
		return "", fmt.Errorf("%s: %s does not hold one line with a token", from, file)
	}
	return token, nil
}
