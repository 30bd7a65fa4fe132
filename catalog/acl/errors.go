package acl

import (
	"errors"
	"fmt"
	"strings"
)

// Code classifies an error. The values equal those of catalog.Code, which this package cannot import.
type Code string

// Error codes.
const (
	Invalid  Code = "invalid"
	NotFound Code = "not_found"
	Conflict Code = "conflict"
	Denied   Code = "denied"
	TooLarge Code = "too_large"
	Full     Code = "full"
	Internal Code = "internal"
)

// Error is an error with a code. Consul's clients match the texts.
type Error struct {
	Code Code
	text string
}

func (e *Error) Error() string { return e.text }

func errorf(code Code, format string, args ...any) error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// CodeOf returns the code of an error from this package, Internal for other errors, and "" for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	if _, ok := errors.AsType[*PermissionError](err); ok {
		return Denied
	}
	return Internal
}

// Errors with fixed texts.
var (
	// ErrNotFound means that no valid token has the secret. It does not reveal whether the token was deleted, expired
	// or never existed.
	ErrNotFound error = &Error{Denied, "ACL not found"}
	// ErrNotBootstrapped replaces ErrNotFound before the bootstrap.
	ErrNotBootstrapped error = &Error{Denied, "ACL system must be bootstrapped before making any requests that require authorization: ACL not found"}
	// ErrNoToken means that a requested token does not exist. Clients expect 403 for it, but 404 for policies and
	// roles.
	ErrNoToken  error = &Error{Denied, "token does not exist: ACL not found"}
	ErrNoPolicy error = &Error{NotFound, "Requested policy does not exist: ACL not found"}
	ErrNoRole   error = &Error{NotFound, "Requested role does not exist: ACL not found"}
	ErrNoMethod error = &Error{NotFound, "Requested auth method does not exist: ACL not found"}
	ErrNoRule   error = &Error{NotFound, "Requested binding rule does not exist: ACL not found"}
	// ErrDisabled answers ACL requests while ACLs are off. Its HTTP status is 401.
	ErrDisabled error = &Error{Denied, "ACL support disabled"}
)

// PermissionError names the permission that a token lacks.
type PermissionError struct {
	AccessorID string
	Resource   Resource
	Level      Level
	Name       string
	Reason     Decision // for the log only, because it would reveal the rules to clients
	Text       string   // if set, the token has the permission, and this says why it does not cover the object
}

func (e *PermissionError) Error() string {
	if e.Text != "" {
		return "Permission denied: " + e.Text
	}
	var text strings.Builder
	text.WriteString("Permission denied: ")
	if e.AccessorID == AnonymousID {
		text.WriteString("anonymous token")
	} else {
		fmt.Fprintf(&text, "token with AccessorID '%s'", e.AccessorID)
	}
	fmt.Fprintf(&text, " lacks permission '%s:%s'", e.Resource, e.Level)
	if e.Name != "" {
		fmt.Fprintf(&text, " on %q", e.Name)
	}
	if e.AccessorID == AnonymousID {
		text.WriteString(". The anonymous token is used implicitly when a request does not specify a token.")
	}
	return text.String()
}

// Refusal describes a denied request for logs and metrics.
type Refusal struct {
	What     string // the resource, such as "key", or "token" for an unknown token
	Level    string // the missing access, such as "write"; empty for an unknown token
	Reason   string // the deciding rule; never sent to clients
	Reported bool   // report-only mode lets the request through
}

// RefusalOf describes a denial. ok is false for other errors. Report-only mode still denies access to tokens and
// policies, because a leaked token would stay usable.
func RefusalOf(err error, reportOnly bool) (r Refusal, ok bool) {
	denial, isDenial := errors.AsType[*PermissionError](err)
	switch {
	case isDenial:
		return Refusal{denial.Resource.String(), denial.Level.String(), denial.Reason.String(), reportOnly && denial.Resource != ACL}, true
	case CodeOf(err) == Denied:
		return Refusal{What: "token", Reason: "unknown token", Reported: reportOnly}, true
	}
	return Refusal{}, false
}
