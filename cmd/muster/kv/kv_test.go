package kv

import (
	"os"
	"path/filepath"
	"testing"

	"muster/cmd/muster/console/consoletest"
)

var program = consoletest.Program(Command)

const pairA = `{"LockIndex":0,"Key":"web/a","Flags":7,"Value":"dGVzdA==","CreateIndex":12,"ModifyIndex":14}`

func TestKVGet(t *testing.T) {
	one := map[string]string{"GET /v1/kv/web/a": "200 [" + pairA + "]"}
	for _, e := range []consoletest.Example{
		{Args: "kv get web/a", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: "test\n"},
		{Args: "kv get /web/a", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: "test\n"},
		{Args: "kv get -base64 web/a", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: "dGVzdA==\n"},
		{Args: "kv get web/a --detailed", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: `
CreateIndex  12
Flags        7
Key          web/a
LockIndex    0
ModifyIndex  14
Session      -
Value        test
`},
		{Args: "kv get -format json web/a", Responses: one, Requests: "GET /v1/kv/web/a", Stdout: `
{
    "LockIndex": 0,
    "Key": "web/a",
    "Flags": 7,
    "Value": "dGVzdA==",
    "CreateIndex": 12,
    "ModifyIndex": 14
}
`},
		{Args: "kv get help", Responses: map[string]string{"GET /v1/kv/help": "404 "}, Requests: "GET /v1/kv/help", Code: 1, Stderr: `there is no key "help"`},
		{Args: "kv get -- -odd", Responses: map[string]string{"GET /v1/kv/-odd": "404 "}, Requests: "GET /v1/kv/-odd", Code: 1, Stderr: `there is no key "-odd"`},
		{Args: "kv get -stale -datacenter dc2 a", Responses: map[string]string{"GET /v1/kv/a?dc=dc2&stale=": "500 No path to datacenter"},
			Requests: "GET /v1/kv/a?dc=dc2&stale=", Code: 1, Stderr: "No path to datacenter"},
	} {
		e.Check(t, program)
	}
}

func TestKVGetMany(t *testing.T) {
	tree := map[string]string{"GET /v1/kv/web/?recurse=": "200 [" + pairA + `,{"Key":"web/b","Value":null,"LockIndex":3,"Session":"abc"}]`}
	for _, e := range []consoletest.Example{
		{Args: "kv get -recurse web/", Responses: tree, Requests: "GET /v1/kv/web/?recurse=", Stdout: "web/a:test\nweb/b:\n"},
		{Args: "kv get web/ -recurse", Responses: tree, Requests: "GET /v1/kv/web/?recurse=", Stdout: "web/a:test\nweb/b:\n"},
		{Args: "kv get -recurse -base64 web/", Responses: tree, Requests: "GET /v1/kv/web/?recurse=", Stdout: "web/a:dGVzdA==\nweb/b:\n"},
		{Args: "kv get -recurse -detailed -base64 web/", Responses: tree, Requests: "GET /v1/kv/web/?recurse=", Stdout: `
CreateIndex  12
Flags        7
Key          web/a
LockIndex    0
ModifyIndex  14
Session      -
Value        dGVzdA==

CreateIndex  0
Flags        0
Key          web/b
LockIndex    3
ModifyIndex  0
Session      abc
` + "Value        \n"},
		{Args: "kv get -recurse none", Responses: map[string]string{"GET /v1/kv/none?recurse=": "404 "}, Requests: "GET /v1/kv/none?recurse="},
		{Args: "kv get -recurse -format=json none", Responses: map[string]string{"GET /v1/kv/none?recurse=": "404 "}, Requests: "GET /v1/kv/none?recurse=", Stdout: "[]\n"},
		{Args: "kv get -keys", Responses: map[string]string{"GET /v1/kv/?keys=&separator=%2F": `200 ["web/"]`}, Requests: "GET /v1/kv/?keys=&separator=%2F", Stdout: "web/\n"},
		{Args: "kv get -keys -separator . a", Responses: map[string]string{"GET /v1/kv/a?keys=&separator=.": `200 ["a.","a/b"]`}, Requests: "GET /v1/kv/a?keys=&separator=.", Stdout: "a.\na/b\n"},
		{Args: "kv get -keys -recurse", Responses: map[string]string{"GET /v1/kv/?keys=": `200 ["web/a","web/b"]`}, Requests: "GET /v1/kv/?keys=", Stdout: "web/a\nweb/b\n"},
		{Args: "kv list web", Responses: map[string]string{"GET /v1/kv/web?keys=": `200 ["web/a","web/b"]`}, Requests: "GET /v1/kv/web?keys=", Stdout: "web/a\nweb/b\n"},
		{Args: "kv list -format json none", Responses: map[string]string{"GET /v1/kv/none?keys=": "404 "}, Requests: "GET /v1/kv/none?keys=", Stdout: "[]\n"},
	} {
		e.Check(t, program)
	}
}

func TestKVPut(t *testing.T) {
	file := filepath.Join(t.TempDir(), "value")
	if err := os.WriteFile(file, []byte("from file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	put := map[string]string{"PUT /v1/kv/a": "200 true"}
	done := "Success! Data written to: a\n"
	for _, e := range []consoletest.Example{
		{Args: "kv put a b", Responses: put, Requests: "PUT /v1/kv/a <- b", Stdout: done},
		{Args: "kv put a", Responses: put, Requests: "PUT /v1/kv/a", Stdout: done},
		{Args: "kv put a -5", Responses: put, Requests: "PUT /v1/kv/a <- -5", Stdout: done},
		{Args: "kv put a -cas", Responses: put, Requests: "PUT /v1/kv/a <- -cas", Stdout: done},
		{Args: "kv put a -", Stdin: "piped\n", Responses: put, Requests: "PUT /v1/kv/a <- piped\n", Stdout: done},
		{Args: "kv put a @" + file, Responses: put, Requests: "PUT /v1/kv/a <- from file\n", Stdout: done},
		{Args: "kv put a @/none/such", Code: 1, Stderr: "open /none/such"},
		{Args: "kv put -base64 a YmVl", Responses: put, Requests: "PUT /v1/kv/a <- bee", Stdout: done},
		{Args: "kv put -base64 a ?", Code: 1, Stderr: "not base64"},
		{Args: "kv put -flags=42 a b", Responses: map[string]string{"PUT /v1/kv/a?flags=42": "200 true"}, Requests: "PUT /v1/kv/a?flags=42 <- b", Stdout: done},
		{Args: "kv put -cas a b", Responses: map[string]string{"PUT /v1/kv/a?cas=0": "200 true"}, Requests: "PUT /v1/kv/a?cas=0 <- b", Stdout: done},
		{Args: "kv put -cas -modify-index=9 a b", Responses: map[string]string{"PUT /v1/kv/a?cas=9": "200 false"}, Requests: "PUT /v1/kv/a?cas=9 <- b",
			Code: 1, Stderr: "did not write to a: CAS failed"},
		{Args: "kv put a b", Responses: map[string]string{"PUT /v1/kv/a": "503 no leader"}, Requests: "PUT /v1/kv/a <- b", Code: 1, Stderr: "the agent answered 503: no leader"},
	} {
		e.Check(t, program)
	}
}

func TestKVDelete(t *testing.T) {
	for _, e := range []consoletest.Example{
		{Args: "kv delete a", Responses: map[string]string{"DELETE /v1/kv/a": "200 true"}, Requests: "DELETE /v1/kv/a", Stdout: "Success! Deleted key: a\n"},
		{Args: "kv delete -recurse a/", Responses: map[string]string{"DELETE /v1/kv/a/?recurse=": "200 true"}, Requests: "DELETE /v1/kv/a/?recurse=",
			Stdout: "Success! Deleted keys with prefix: a/\n"},
		{Args: "kv delete -recurse /", Code: 1, Stderr: "add -yes"},
		{Args: "kv delete -recurse", Code: 1, Stderr: "add -yes"},
		{Args: "kv delete -recurse -yes", Responses: map[string]string{"DELETE /v1/kv/?recurse=": "200 true"}, Requests: "DELETE /v1/kv/?recurse=",
			Stdout: "Success! Deleted keys with prefix: \n"},
		{Args: "kv delete a -cas -modify-index 3", Responses: map[string]string{"DELETE /v1/kv/a?cas=3": "200 false"}, Requests: "DELETE /v1/kv/a?cas=3",
			Code: 1, Stderr: "did not delete a: CAS failed"},
	} {
		e.Check(t, program)
	}
}

func TestKVExportAndImport(t *testing.T) {
	const exported = `
[
	{
		"key": "web/a",
		"flags": 7,
		"value": "dGVzdA=="
	},
	{
		"key": "web/b",
		"flags": 0,
		"value": ""
	}
]
`
	const (
		together = `PUT /v1/txn <- [{"KV":{"Verb":"set","Key":"web/a","Value":"dGVzdA==","Flags":7}},{"KV":{"Verb":"set","Key":"web/b"}}]`
		alone    = "\nPUT /v1/kv/web/a?flags=7 <- test\nPUT /v1/kv/web/b"
		imported = "Imported: web/a\nImported: web/b\n"
	)
	afterRefusal := func(second string) map[string]string {
		return map[string]string{"PUT /v1/txn": "403 denied", "PUT /v1/kv/web/a?flags=7": "200 true", "PUT /v1/kv/web/b": second}
	}
	for _, e := range []consoletest.Example{
		{Args: "kv export web", Responses: map[string]string{"GET /v1/kv/web?recurse=": "200 [" + pairA + `,{"Key":"web/b","Value":null,"LockIndex":3,"Session":"abc"}]`},
			Requests: "GET /v1/kv/web?recurse=", Stdout: exported},
		{Args: "kv export", Responses: map[string]string{"GET /v1/kv/?recurse=": "404 "}, Requests: "GET /v1/kv/?recurse=", Stdout: "[]\n"},
		{Args: "kv import -", Stdin: exported, Responses: map[string]string{"PUT /v1/txn": "200 {}"}, Requests: together, Stdout: imported},
		{Args: "kv import -", Stdin: exported, Responses: afterRefusal("200 true"), Requests: together + alone, Stdout: imported},
		{Args: "kv import -prefix /old/ -", Stdin: `[{"key":"k/","flags":0,"value":"dg=="}]`, Responses: map[string]string{"PUT /v1/kv/old/k/": "200 true"},
			Requests: "PUT /v1/kv/old/k/ <- v", Stdout: "Imported: old/k/\n"},
		{Args: "kv import -", Stdin: exported, Responses: afterRefusal("403 denied"), Requests: together + alone,
			Stdout: "Imported: web/a\n", Code: 1, Stderr: "import web/b (1 of 2 keys are known to be written)"},
		{Args: "kv import -", Stdin: exported, Responses: map[string]string{"PUT /v1/txn": "503 no leader"}, Requests: together,
			Code: 1, Stderr: "import web/a (0 of 2 keys are known to be written)"},
		{Args: "kv import -", Stdin: `[{"key":"a","value":"dg=="},{"value":"dg=="}]`, Code: 1, Stderr: "entry 2 has no key"},
		{Args: "kv import -", Stdin: `[{"key":"a","value":"?"}]`, Code: 1, Stderr: "not what kv export prints"},
		{Args: "kv import", Code: 2, Stderr: "the data (JSON, @FILE or -) is missing"},
	} {
		e.Check(t, program)
	}
}

func TestKVEchoesKeysWithoutEscapeSequences(t *testing.T) {
	const key, put, del = "a\x1b[2J", "PUT /v1/kv/a%1B%5B2J", "DELETE /v1/kv/a%1B%5B2J"
	answers := map[string]string{put: "200 true", del: "200 true", del + "?recurse=": "200 true"}
	for _, e := range []consoletest.Example{
		{Args: "kv put " + key, Requests: put, Stdout: "Success! Data written to: a [2J\n"},
		{Args: "kv delete " + key, Requests: del, Stdout: "Success! Deleted key: a [2J\n"},
		{Args: "kv delete -recurse " + key, Requests: del + "?recurse=", Stdout: "Success! Deleted keys with prefix: a [2J\n"},
		{Args: "kv import -", Stdin: `[{"key":"a\u001b[2J"}]`, Requests: put, Stdout: "Imported: a [2J\n"},
	} {
		e.Responses = answers
		e.Check(t, program)
	}
}

func TestPutWithSession(t *testing.T) {
	const (
		acquire = "PUT /v1/kv/a?acquire=s&flags=7&dc=eu"
		release = "PUT /v1/kv/a?flags=0&release=s"
	)
	yes := map[string]string{acquire: "200 true", release: "200 true", "PUT /v1/kv/a": "200 true"}
	no := map[string]string{acquire: "200 false", release: "200 false"}

	for _, e := range []consoletest.Example{
		{Args: "kv put -acquire -session s -flags 7 -datacenter eu a v", Responses: yes, Requests: acquire + " <- v",
			Stdout: "Success! Lock acquired on: a\n"},
		{Args: "kv put -acquire -session s -flags 7 -datacenter eu a", Responses: no, Requests: acquire,
			Code: 1, Stderr: "Did not acquire lock"},
		{Args: "kv put -release -session s a", Responses: yes, Requests: release, Stdout: "Success! Lock released on: a\n"},
		{Args: "kv put -release -session s a", Responses: no, Requests: release, Code: 1, Stderr: "Did not release lock"},
		{Args: "kv put -session s a", Responses: yes, Requests: "PUT /v1/kv/a",
			Stdout: "Success! Data written to: a\n", Stderr: "locks nothing"},
		{Args: "kv put -acquire a", Code: 2, Stderr: "need -session"},
		{Args: "kv put -acquire -release -session s a", Code: 2, Stderr: "use only one"},
		{Args: "kv put -acquire -cas -session s a", Code: 2, Stderr: "use only one"},
	} {
		e.Check(t, program)
	}
}

func TestGetAsConsulDoes(t *testing.T) {
	const list = "GET /v1/kv/a?recurse="
	responses := map[string]string{"GET /v1/kv/b": "404 ", list: `200 [{"Key":"a","Value":"dg==","ModifyIndex":3}]`}

	for _, e := range []consoletest.Example{
		{Args: "kv get b", Responses: responses, Requests: "GET /v1/kv/b", Code: 1,
			Stderr: "Error: there is no key \"b\"\nError! No key exists at: b\n"},
		{Args: "kv get -keys -recurse -detailed a", Responses: responses, Requests: list,
			Stdout: "CreateIndex  0\nFlags        0\nKey          a\nLockIndex    0\nModifyIndex  3\nSession      -\n"},
	} {
		e.Check(t, program)
	}
}

func TestAnExportWithAGarbledNameFails(t *testing.T) {
	const list, lookup = "GET /v1/kv/?recurse=", "GET /v1/kv/k%EF%BF%BD"
	const pairs = `200 [{"Key": "k\ufffd"}]`
	const printed = "[\n\t{\n\t\t\"key\": \"k\ufffd\",\n\t\t\"flags\": 0,\n\t\t\"value\": \"\"\n\t}\n]\n"

	for _, e := range []consoletest.Example{
		{Responses: map[string]string{list: pairs, lookup: "404 "}, Code: 1, Stderr: "its real name is not UTF-8"},
		{Responses: map[string]string{list: pairs, lookup: pairs}}, // the name really has that character
	} {
		e.Args = "kv export"
		e.Requests = list + "\n" + lookup
		e.Stdout = printed
		e.Check(t, program)
	}
}
