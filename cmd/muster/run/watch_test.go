package run

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

const watchedPair = `{"LockIndex":0,"Key":"web/a","Flags":7,"Value":"dGVzdA==","CreateIndex":12,"ModifyIndex":14}`

func TestWatch(t *testing.T) {
	one := map[string]string{"GET /v1/kv/web/a": "200 [" + watchedPair + "]", "GET /v1/kv/none": "404 "}
	for _, e := range []consoletest.Example{
		{Args: "watch -type key -key web/a", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: `
{
    "LockIndex": 0,
    "Key": "web/a",
    "Flags": 7,
    "Value": "dGVzdA==",
    "CreateIndex": 12,
    "ModifyIndex": 14
}
`},
		{Args: "watch -type key -key none", Responses: one, Requests: "GET /v1/kv/none", Stdout: "null\n"},
		{Args: "watch -type=service -service web -tag v1 -tag v2 -passingonly=true -stale", Responses: map[string]string{"GET /v1/health/service/web?passing=&stale=&tag=v1&tag=v2": "200 []"},
			Requests: "GET /v1/health/service/web?passing=&stale=&tag=v1&tag=v2", Stdout: "[]\n"},
		{Args: "watch -type nodes", Requests: "GET /v1/catalog/nodes", Code: 1, Stderr: "no answer for GET /v1/catalog/nodes"},
		{Args: "watch -type nodes cat", Requests: "GET /v1/catalog/nodes", Code: 1, Stderr: "no answer for GET /v1/catalog/nodes"},
		// Flags after the handler belong to the handler.
		{Args: "watch -type key -key web/a cat; env | sed -n /^CONSUL.INDEX/p; exit 3", Responses: one, Requests: "GET /v1/kv/web/a",
			Stdout: watchedPair + "\nCONSUL_INDEX=7\n", Code: 1, Stderr: "the handler ended with exit code 3"},
		{Args: "watch -type key -key web/a -shell=false false ;", Responses: one, Requests: "GET /v1/kv/web/a", Code: 1, Stderr: "the handler ended with exit code 1"},
		{Args: "watch -type key -key web/a -shell=false /no/such/program", Responses: one, Requests: "GET /v1/kv/web/a", Code: 1, Stderr: "handler: fork/exec /no/such/program"},
		{Args: "watch", Code: 2, Stderr: "-type is missing"},
		{Args: "watch -type keys", Code: 2, Stderr: `-type "keys" is not one of checks, event, key`},
		{Args: "watch -type key", Code: 2, Stderr: "-key is missing"},
		{Args: "watch -type nodes -key a", Code: 2, Stderr: "-key means nothing to a watch of type nodes"},
	} {
		e.Check(t, program)
	}
}
