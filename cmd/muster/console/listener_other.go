//go:build !linux

package console

import (
	"context"
	"errors"
	"net"
)

// checkListener fails, because muster can ask only Linux who is at the other end of a connection.
func checkListener(context.Context, net.Conn, string) error {
	return errors.New("this system does not show whether the listener is the agent")
}

// ListenerProcess fails for the same reason.
func ListenerProcess(context.Context, net.Conn) (string, error) {
	return "", errors.New("this system does not show which process listens")
}
