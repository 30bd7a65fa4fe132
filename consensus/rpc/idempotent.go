package rpc

import (
	"net/http"
	"strings"
)

// idempotentWrites are the paths of writes that may safely run twice and whose body is ignored. A lock must not be lost
// because the leader died during a renewal. Other writes are left out on purpose: a late second copy could undo another
// client's write.
var idempotentWrites = []string{"/v1/session/renew/", "/v1/session/destroy/"}

// retryPolicy says whether a request is retried when its server dies before the response is complete.
type retryPolicy int

const (
	retryNever retryPolicy = iota
	retryRead              // GET and HEAD; the response may be slow, or a stream
	retryWrite             // an idempotent write; the response is short and immediate
)

func retryPolicyOf(r *http.Request) retryPolicy {
	switch {
	case (r.Method == http.MethodGet || r.Method == http.MethodHead) && r.ContentLength == 0:
		return retryRead
	case r.Method == http.MethodPut:
		for _, path := range idempotentWrites {
			if strings.HasPrefix(r.URL.Path, path) {
				return retryWrite
			}
		}
	}
	return retryNever
}
