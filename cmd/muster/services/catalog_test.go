package services

import (
	"testing"

	"muster/cmd/muster/console/consoletest"
)

func TestCatalogNodes(t *testing.T) {
	nodes := map[string]string{"GET /v1/catalog/nodes": `200 [
		{"ID":"0123456789ab","Node":"n1","Address":"10.0.0.1","Datacenter":"dc1","TaggedAddresses":{"wan":"1.1.1.1","lan":"10.0.0.1"},"Meta":{"rack":"r1"}},
		{"Node":"longer-name","Address":"10.0.0.2","Datacenter":"dc1"}]`}
	for _, e := range []consoletest.Example{
		{Args: "catalog nodes", Responses: nodes, Requests: "GET /v1/catalog/nodes", Stdout: `
Node         ID        Address   DC
n1           01234567  10.0.0.1  dc1
longer-name            10.0.0.2  dc1
`},
		{Args: "catalog nodes -detailed", Responses: nodes, Requests: "GET /v1/catalog/nodes", Stdout: `
Node         ID            Address   DC   TaggedAddresses           Meta
n1           0123456789ab  10.0.0.1  dc1  lan=10.0.0.1,wan=1.1.1.1  rack=r1
longer-name                10.0.0.2  dc1
`},
		{Args: "catalog nodes -near=_agent -filter=Meta.a==b -node-meta a=b -node-meta c=d,e",
			Responses: map[string]string{"GET /v1/catalog/nodes?filter=Meta.a%3D%3Db&near=+agent&node-meta=a%3Ab&node-meta=c%3Ad%2Ce": "200 []"},
			Requests:  "GET /v1/catalog/nodes?filter=Meta.a%3D%3Db&near=+agent&node-meta=a%3Ab&node-meta=c%3Ad%2Ce", Stderr: "No nodes match"},
		{Args: "catalog nodes -format json", Responses: map[string]string{"GET /v1/catalog/nodes": "200 []"}, Requests: "GET /v1/catalog/nodes", Stdout: "[]\n"},
		{Args: "catalog nodes -service web", Responses: map[string]string{"GET /v1/catalog/service/web": `200 [
			{"ID":"i","Node":"n1","Address":"10.0.0.1","Datacenter":"dc1","ServiceID":"w1"},
			{"ID":"i","Node":"n1","Address":"10.0.0.1","Datacenter":"dc1","ServiceID":"w2"}]`},
			Requests: "GET /v1/catalog/service/web", Stdout: "Node  ID  Address   DC\nn1    i   10.0.0.1  dc1\n"},
		{Args: "catalog nodes -node-meta rack", Code: 2, Stderr: "is not KEY=VALUE"},
	} {
		e.Check(t, program)
	}
}

func TestCatalogServices(t *testing.T) {
	services := map[string]string{"GET /v1/catalog/services": `200 {"web":["v2","v1"],"consul":[]}`}
	node := `200 {"Node":{"Node":"n1"},"Services":{"w1":{"ID":"w1","Service":"web","Tags":["b","a"]},"w2":{"ID":"w2","Service":"web","Tags":["a"]}}}`
	for _, e := range []consoletest.Example{
		{Args: "catalog services", Responses: services, Requests: "GET /v1/catalog/services", Stdout: "consul\nweb\n"},
		{Args: "catalog services -tags", Responses: services, Requests: "GET /v1/catalog/services", Stdout: "consul\nweb     v2,v1\n"},
		{Args: "catalog services -format json", Responses: services, Requests: "GET /v1/catalog/services", Stdout: `
{
    "consul": [],
    "web": [
        "v2",
        "v1"
    ]
}
`},
		{Args: "catalog services -node n1 -tags", Responses: map[string]string{"GET /v1/catalog/node/n1": node}, Requests: "GET /v1/catalog/node/n1", Stdout: "web  a,b\n"},
		{Args: "catalog services -node none", Responses: map[string]string{"GET /v1/catalog/node/none": "200 null"}, Requests: "GET /v1/catalog/node/none",
			Code: 1, Stderr: `there is no node "none"`},
		{Args: "catalog services -stale", Responses: map[string]string{"GET /v1/catalog/services?stale=": "200 {}"}, Requests: "GET /v1/catalog/services?stale=", Stderr: "No services match"},
	} {
		e.Check(t, program)
	}
}

func TestCatalogDatacenters(t *testing.T) {
	answers := map[string]string{"GET /v1/catalog/datacenters": `200 ["dc1","dc2"]`}
	for _, e := range []consoletest.Example{
		{Args: "catalog datacenters", Responses: answers, Requests: "GET /v1/catalog/datacenters", Stdout: "dc1\ndc2\n"},
		{Args: "catalog datacenters -format=json", Responses: answers, Requests: "GET /v1/catalog/datacenters", Stdout: "[\n    \"dc1\",\n    \"dc2\"\n]\n"},
	} {
		e.Check(t, program)
	}
}
