package api

// ErrorHeader names the cause of an error whose status does not tell it. Programs read it instead of the error's text.
const ErrorHeader = "X-Muster-Error"

// ErrorCode is a value of [ErrorHeader].
type ErrorCode string

const (
	// TokenUnchecked means that the agent does not know the token, and cannot ask the leader about it.
	TokenUnchecked ErrorCode = "token_unchecked"
	// OutcomeUnknown means that the write may or may not have been applied.
	OutcomeUnknown ErrorCode = "outcome_unknown"
)
