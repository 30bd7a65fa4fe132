// Package client talks to the HTTP API of one agent. The command line, the agent's own watches and users' programs use
// it. Responses have the types of package api.
//
// Its exported names, and the types that it takes and returns, stay compatible between releases.
package client
