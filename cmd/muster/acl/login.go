package acl

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/acl"
	"muster/catalog/client"
	"muster/catalog/pkg/atomicfile"
	"muster/catalog/pkg/tokenfile"
	"muster/cmd/muster/console"
)

// LoginCommand returns "muster login".
func LoginCommand(c *console.Console) *cli.Command {
	s := &commandSet{Console: c}
	return &cli.Command{
		Name:  "login",
		Usage: "exchange a JWT for a token",
		Flags: console.AgentFlags(
			&cli.StringFlag{Name: "method", Usage: "`NAME` of the auth method"},
			&cli.StringFlag{Name: "bearer-token-file", Usage: "the JWT is in `FILE`; - reads it from standard input"},
			&cli.StringFlag{Name: "token-sink-file", Usage: "write the token's secret to `FILE`, which only you can read; - prints it"},
			&cli.StringSliceFlag{Name: "meta", Usage: "add `KEY=VALUE` to the token's description; may be repeated"},
			&cli.StringFlag{Name: "type", Usage: "`TYPE` of the auth method; there is only jwt", Hidden: true},
			console.DatacenterFlag(),
		),
		Action: func(c *cli.Context) error { return consulError("log in", s.login(c)) },
	}
}

func (s *commandSet) login(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	if kind := c.String("type"); kind != "" && kind != acl.TypeJWT && c.String("bearer-token-file") == "" {
		return console.Usagef(c, "-type %s: %s", kind, console.OnlyJWT)
	}
	if err := requireFlags(c, "method", "bearer-token-file", "token-sink-file"); err != nil {
		return err
	}
	agent, err := s.AgentWithoutToken(c) // the token file may be the sink, which does not exist yet
	if err != nil {
		return err
	}
	in := acl.LoginRequest{AuthMethod: c.String("method"), Meta: map[string]string{}}
	for _, pair := range c.StringSlice("meta") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return console.Usagef(c, "-meta %q is not KEY=VALUE", pair)
		}
		in.Meta[key] = value
	}
	jwt, err := s.ReadFile(c.String("bearer-token-file"))
	if err != nil {
		return err
	}
	in.BearerToken, err = tokenfile.Parse("-bearer-token-file", []byte(jwt))
	if err != nil {
		return err
	}
	login := func(sink io.Writer) error {
		token, err := agent.Login(c.Context, in, console.Query(c))
		if err == nil {
			_, err = io.WriteString(sink, token.SecretID)
		}
		return err
	}
	sink := c.String("token-sink-file")
	if sink == "-" {
		return login(s.Stdout)
	}
	if info, err := os.Lstat(sink); err == nil && !info.Mode().IsRegular() { // such as /dev/stdout
		return fmt.Errorf("-token-sink-file: %s is no regular file, and would be replaced by one", sink)
	}
	return atomicfile.ReplaceBy(sink, login) // it opens the file first, so a wrong path leaves no token behind
}

// LogoutCommand returns "muster logout".
func LogoutCommand(c *console.Console) *cli.Command {
	s := &commandSet{Console: c}
	return &cli.Command{
		Name:        "logout",
		Usage:       "delete the token of a login",
		Description: "Deletes the token that this command uses, such as that of -token-file.",
		Flags:       console.AgentFlags(console.DatacenterFlag()),
		Action:      s.aclAction("log out", func(c *cli.Context, agent *client.Client) error { return agent.Logout(c.Context, console.Query(c)) }),
	}
}

// requireFlags returns a usage error for the first flag without a value.
func requireFlags(c *cli.Context, names ...string) error {
	for _, name := range names {
		if c.String(name) == "" {
			return console.Usagef(c, "-%s is missing", name)
		}
	}
	return nil
}
