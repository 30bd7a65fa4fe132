package agent

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"muster/catalog"
	"muster/catalog/client"
)

// everyServiceField has a value for each field of an instance, and none is the default.
const everyServiceField = `"Tags": ["a"], "Address": "192.0.2.1", "Meta": {"k": "v"}, "EnableTagOverride": true,
	"Port": 80, "Ports": [{"Name": "http", "Port": 80, "Default": true}], "Weights": {"Passing": 3, "Warning": 2},
	"TaggedAddresses": {"k": {"Address": "198.51.100.1", "Port": 81}}, "Locality": {"Region": "eu", "Zone": "a"},
	"DNS": {"TTL": "30s", "Priority": 2, "ALPN": ["h2"], "AddressLimit": 4},
	"Guard": {"WhenAllCritical": "all", "BrakePercent": 40, "BrakeWindow": "20s", "SlowStart": "10s"}`

// otherServiceFields are the fields of instances and definitions that the API does not carry under their own names.
var otherServiceFields = []string{
	"Node", "ID", "Name", "CreateIndex", "ModifyIndex", // they identify the row
	"Check", "Checks", "Token", // no instance has them
	"TagRules",             // the API prints the tags that they give
	"Mesh",                 // its fields are members of the service, and some exclude a port
	"Container", "Crashed", // only the agent knows them
}

func TestEveryServiceFieldIsInTheSample(t *testing.T) {
	sample := leavesOfJSON(t, "{"+everyServiceField+"}")
	for _, of := range []reflect.Type{reflect.TypeFor[catalog.Instance](), reflect.TypeFor[catalog.ServiceDefinition]()} {
		for _, path := range leafPaths(of, "") {
			field := strings.Split(path, "/")[1]
			if sample[path] == nil && !slices.Contains(otherServiceFields, field) {
				t.Errorf("%s%s needs a value in everyServiceField", of.Name(), path)
			}
		}
	}
}

func TestEveryServiceFieldPassesEachRoute(t *testing.T) {
	scenario(t)
	a := startAgent(t, "", nil)
	a.awaitLatestLevel()
	node := a.config().NodeName
	want := leavesOfJSON(t, "{"+everyServiceField+"}")

	// Each service is named after the way in which it is written.
	a.mustServe(`PUT /v1/agent/service/register {"Name": "agent", ` + everyServiceField + `}`)
	a.mustServe(`PUT /v1/catalog/register {` + externalNode + `, "Service": {"Service": "catalog", ` + everyServiceField + `}}`)
	written := a.mustServe(`PUT /v1/txn [{"Service": {"Verb": "set", "Node": "ext",
		"Service": {"ID": "txn", "Service": "txn", ` + everyServiceField + `}}}]`)
	registerCopy(t, a, "agent", "client")
	a.mustServe(`POST /v1/query {"Name": "q", "Service": {"Service": "catalog"}}`)

	compare := func(route, answer, at string) {
		got := leavesOfJSON(t, answer)
		for path, value := range want {
			if member := at + path[1:]; got[member] != value {
				t.Errorf("%s: %s is %v, want %v", route, member, got[member], value)
			}
		}
	}

	compare("/v1/txn", written, "/Results/0/Service/")
	for route, at := range map[string]string{
		"/v1/agent/service/agent":             "/",
		"/v1/agent/service/client":            "/",
		"/v1/agent/services":                  "/agent/",
		"/v1/agent/health/service/id/agent":   "/Service/",
		"/v1/agent/health/service/name/agent": "/0/Service/",
		"/v1/catalog/node/" + node:            "/Services/agent/",
		"/v1/catalog/node-services/ext":       "/Services/0/",
		"/v1/catalog/service/catalog":         "/0/Service",
		"/v1/health/service/txn":              "/0/Service/",
		"/v1/query/q/execute":                 "/Nodes/0/Service/",
		"/v1/internal/ui/nodes":               "/0/Services/0/",
	} {
		compare(route, a.mustServe("GET "+route), at)
	}
}

// registerCopy registers a service of the agent under another name, with the Go client.
func registerCopy(t *testing.T, a *testAgent, id, name string) {
	row, err := json.Marshal(a.registrar.Instance(id))
	if err != nil {
		t.Fatal(err)
	}
	var def client.Service
	if err := json.Unmarshal(row, &def); err != nil {
		t.Fatal(err)
	}
	def.ID = name
	def.Name = name

	goClient, err := client.New(client.Config{Addr: a.Agent.http.Addrs()[0].String()})
	if err != nil {
		t.Fatal(err)
	}
	defer goClient.Close()
	if err := goClient.RegisterService(t.Context(), def); err != nil {
		t.Fatal(err)
	}
}

// leafPaths returns a path such as /Ports/0/Name for each plain value in a type. Maps have the key "k".
func leafPaths(of reflect.Type, path string) []string {
	switch of.Kind() {
	case reflect.Pointer:
		return leafPaths(of.Elem(), path)
	case reflect.Slice:
		return leafPaths(of.Elem(), path+"/0")
	case reflect.Map:
		return leafPaths(of.Elem(), path+"/k")
	case reflect.Struct:
		var paths []string
		for field := range of.Fields() {
			paths = append(paths, leafPaths(field.Type, path+"/"+field.Name)...)
		}
		return paths
	}
	return []string{path}
}

// leavesOfJSON returns the plain values of a document by their paths.
func leavesOfJSON(t *testing.T, text string) map[string]any {
	var document any
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	return leaves(document, "")
}

func leaves(value any, path string) map[string]any {
	found := map[string]any{}
	switch value := value.(type) {
	case map[string]any:
		for key, member := range value {
			maps.Copy(found, leaves(member, path+"/"+key))
		}
	case []any:
		for i, element := range value {
			maps.Copy(found, leaves(element, fmt.Sprint(path, "/", i)))
		}
	default:
		found[path] = value
	}
	return found
}
