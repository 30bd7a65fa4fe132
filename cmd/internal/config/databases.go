package config

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"muster/catalog"
	"muster/probes"
)

// databaseKeyAdvice says what to write for a key that other programs have in a database's settings. It returns "" for
// other keys. path is folded.
func databaseKeyAdvice(path string) string {
	parts := strings.Split(path, ".")
	if len(parts) < 3 || !catalog.Kind(parts[len(parts)-2]).IsDatabase() {
		return ""
	}

	switch parts[len(parts)-1] {
	case "password", "pass", "passwd", "auth":
		return `put the password into a file of its own, and name that in "password_file"`
	case "host", "port", "address", "socket", "url", "dsn":
		return `the check probes its service, so set "address" and "port" there`
	case "username":
		return `write "user"`
	case "db", "dbname":
		return `write "database"`
	case "ssl", "sslmode":
		return `write "tls": true`
	case "interval", "timeout", "tlscafile", "tlscertfile", "tlskeyfile", "tlsservername", "tlsskipverify":
		return fmt.Sprintf("this is a key of the check, so put it beside %q", parts[len(parts)-2])
	}
	return ""
}

// warnOfPasswordFile reports a password that the agent cannot read. That is no mistake of the configuration: the file
// may come later, and the check still notices a death.
func (b *builder) warnOfPasswordFile(s *source, at string, c *catalog.CheckDefinition) {
	settings := c.Database()
	if settings == nil || settings.PasswordFile == "" {
		return
	}

	warning := s.pos.Problem(at+"."+c.Type()+".password_file", "")
	if err := b.tryPasswordFile(settings.PasswordFile, warning.File); err != nil {
		warning.Message = "the check cannot log in: " + err.Error()
		b.warn(warning.Error())
	}
}

// tryPasswordFile reads a password as the agent that reads configFile would.
func (b *builder) tryPasswordFile(name, configFile string) error {
	_, err := probes.ReadPassword(name)
	if err != nil || !b.validateOnly {
		return err
	}

	agent, found := agentAccount(b.dataDirFor(configFile))
	if !found {
		return nil
	}

	_ = agent.impersonate(func() { _, err = probes.ReadPassword(name) }) // checkAccess reports this error
	if errors.Is(err, fs.ErrPermission) {
		return errors.New(agent.advice(name))
	}
	return err
}
