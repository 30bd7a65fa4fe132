package dns

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

var program = consoletest.Program(Command, DNSSECCommand)

func TestDNS(t *testing.T) {
	const create = "PUT /v1/dns/key/acme"
	for _, e := range []consoletest.Example{
		{Args: "dns keys create acme -name acme-challenge -for lego", Responses: map[string]string{create: `200 {"Name":"acme","Algorithm":"hmac-sha256","Secret":"c2VjcmV0"}`},
			Requests: create + ` <- {"Name":"acme","Algorithm":"","Transfer":false,"Names":["acme-challenge"],"Lifetime":"","Records":0,"CreateIndex":0,"ModifyIndex":0}`,
			Stdout:   "RFC2136_TSIG_KEY=acme\nRFC2136_TSIG_ALGORITHM=hmac-sha256.\nRFC2136_TSIG_SECRET=c2VjcmV0\n"},
		{Args: "dns keys create", Code: 2, Stderr: "the name of the key is missing"},
		{Args: "dns records delete -key acme -type TXT", Responses: map[string]string{"DELETE /v1/dns/records?key=acme&type=TXT": `200 {"Records":2}`},
			Requests: "DELETE /v1/dns/records?key=acme&type=TXT", Stdout: "Deleted 2 records\n"},
		{Args: "dns flush", Responses: map[string]string{"PUT /v1/dns/flush": `200 {"Flushed":2}`}, Requests: "PUT /v1/dns/flush", Stdout: "Flushed 2 cached answers\n"},
		{Args: "dns flush corp.example", Responses: map[string]string{"PUT /v1/dns/flush?name=corp.example": `200 {"Flushed":1}`},
			Requests: "PUT /v1/dns/flush?name=corp.example", Stdout: "Flushed 1 cached answer\n"},
		{Args: "dns records delete", Code: 2, Stderr: "choose the records: a name, -key, or both"},
	} {
		e.Check(t, program)
	}
}

func TestDNSSEC(t *testing.T) {
	const path = "GET /v1/operator/dnssec"
	unsigned := map[string]string{path: `200 {"Signed":false}`}
	signed := map[string]string{path: `200 {"Signed":true,"Zones":[{"Name":"consul.","Anchors":[{"DS":"1 13 2 ab"}]}]}`}
	for _, e := range []consoletest.Example{
		{Args: "dnssec status", Responses: unsigned, Requests: path, Stdout: "The DNS zones are not signed.\n"},
		{Args: "dnssec ds", Responses: unsigned, Requests: path, Code: 1, Stderr: "the DNS zones are not signed"},
		{Args: "dnssec ds -for bind", Responses: signed, Requests: path, Stdout: "    consul. static-ds 1 13 2 \"ab\";\n"},
		{Args: "dnssec ds -for x", Code: 2, Stderr: `-for "x" is not one of ds, unbound`},
		{Args: "dnssec enable", Responses: map[string]string{"PUT /v1/operator/dnssec": "409 signing would cut off"},
			Requests: `PUT /v1/operator/dnssec <- {"Action":"enable","HoldDown":"720h0m0s"}`, Code: 1, Stderr: "signing would cut off"},
		{Args: "dnssec enable -force", Responses: map[string]string{"PUT /v1/operator/dnssec?force=": "200 "},
			Requests: `PUT /v1/operator/dnssec?force= <- {"Action":"enable","HoldDown":"720h0m0s"}`,
			Stdout:   "The DNS zones are signed. Give resolvers the trust anchors that `muster dnssec ds` prints.\n"},
		{Args: "dnssec import -force -", Stdin: "{}", Responses: map[string]string{"PUT /v1/operator/dnssec/keys?force=": "200 "},
			Requests: "PUT /v1/operator/dnssec/keys?force= <- {}", Stdout: "The DNS zones are signed with the imported keys.\n"},
		{Args: "dnssec roll -confirm -timed", Code: 2, Stderr: "use either -confirm or -timed"},
	} {
		e.Check(t, program)
	}
}
