package rpc

import "errors"

// ErrOldServer means that the other server runs an older version, which does not support the request.
var ErrOldServer = errors.New("the leader runs an older version that does not support this request")
