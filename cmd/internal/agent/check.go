package agent

import (
	"errors"
	"strings"

	"muster/cmd/internal/config"
)

// CheckRestart returns an error if a running agent should not be restarted into a configuration from [config.Start].
// It opens no port and writes nothing.
func CheckRestart(cfg *config.Config) error {
	if o := cfg.Origin; o.Unrecorded {
		return errors.New("the agent would start without the services of these files, because it has saved no accepted version of them:\n" +
			strings.Join(o.Mistakes, "\n"))
	}
	return cfg.ListenerCerts().Check()
}
