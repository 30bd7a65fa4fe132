package client

import (
	"errors"
	"fmt"
	"net/http"
)

// Error is a response with a failure status.
type Error struct {
	Method, Path string // of the request
	Status       int    // HTTP status code
	Message      string // first line of the body; may be empty
}

// Error implements error.
func (e *Error) Error() string {
	if e.Message == "" {
		return fmt.Sprintf("%s %s: the agent answered %d %s", e.Method, e.Path, e.Status, http.StatusText(e.Status))
	}
	return fmt.Sprintf("the agent answered %d: %s", e.Status, e.Message)
}

// UnreachableError is a failure to connect to the agent.
type UnreachableError struct {
	Addr string // with its scheme
	Err  error
}

// Error implements error.
func (e *UnreachableError) Error() string {
	return fmt.Sprintf("cannot reach an agent at %s: %v", e.Addr, e.Err)
}

// Unwrap returns the cause.
func (e *UnreachableError) Unwrap() error { return e.Err }

// IsNotFound reports whether the agent responded with 404.
func IsNotFound(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Status == http.StatusNotFound
}
