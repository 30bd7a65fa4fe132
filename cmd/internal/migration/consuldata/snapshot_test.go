package consuldata

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"muster/catalog"
)

// recorded returns the snapshot that testdata/record.sh took of Consul 1.7.3.
func recorded(t *testing.T) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/consul.snap")
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

func find[T any](t *testing.T, rows []T, match func(T) bool) T {
	t.Helper()
	i := slices.IndexFunc(rows, match)
	if i < 0 {
		t.Fatalf("no match among %+v", rows)
	}
	return rows[i]
}

func TestReadSnapshot(t *testing.T) {
	s, err := ReadSnapshot(bytes.NewReader(recorded(t)))
	if err != nil {
		t.Fatal(err)
	}
	keys := map[string]string{}
	for _, k := range s.Keys {
		keys[k.Key] = fmt.Sprintf("%s %d %s", k.Value, k.Flags, s.Sessions[k.Session].Behavior)
	}
	equal(t, "keys", keys, map[string]string{
		"app/color": "blue 0 ", "app/flagged": fmt.Sprintf("x %d ", uint64(math.MaxUint64)), "app/empty/": " 0 ", "app/caf\xe9": "\xff\xfe 0 ",
		"locks/kept": "leader 0 release", "locks/ephemeral": "member 0 delete",
	})
	equal(t, "nodes, queries, policies, roles, tokens", []int{len(s.Nodes), len(s.Queries), len(s.Policies), len(s.Roles), len(s.Tokens)}, []int{4, 4, 4, 1, 6})
	equal(t, "others", s.Others["config entries"], 1)

	rds := find(t, s.Nodes, func(n *Node) bool { return n.Node == "rds" })
	equal(t, "node", rds.ID+" "+rds.Address+" "+rds.NodeMeta["external-node"], "33333333-0000-4000-8000-000000000003 192.0.2.7 true")
	equal(t, "services", rds.Services, []Service{{
		ID: "db-1", Service: "db", Port: 5432, Tags: []string{"primary"}, Meta: map[string]string{"v": "16"}, Weights: &catalog.Weights{Passing: 5, Warning: 1},
	}})
	equal(t, "checks", rds.Checks, []Check{{
		CheckID: "db-tcp", Name: "db", ServiceID: "db-1", Status: "passing", Type: "tcp",
		Definition: catalog.CheckDefinition{TCP: "127.0.0.1:5432", Interval: 10 * time.Second, Timeout: 2 * time.Second},
	}})

	day := find(t, s.Tokens, func(t Token) bool { return t.Description == "one day" })
	equal(t, "expiry", day.ExpirationTime.UTC().Format(time.DateOnly), "2026-12-27")
	app := find(t, s.Tokens, func(t Token) bool { return t.Description == "app" })
	equal(t, "token", app.SecretID+" "+app.Roles[0].ID, "22222222-0000-4000-8000-000000000002 "+s.Roles[0].ID)
	equal(t, "identity", s.Roles[0].ServiceIdentities[0].ServiceName, "web")
}

// A change that gzip ignores, such as one in its time stamp, must give the same rows.
func TestDamagedSnapshot(t *testing.T) {
	data := recorded(t)
	want, err := ReadSnapshot(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	for n := len(data) - 1; n >= 0; n -= 13 {
		if _, err := ReadSnapshot(bytes.NewReader(data[:n])); err == nil {
			t.Fatalf("the first %d of %d bytes are accepted", n, len(data))
		}
		flipped := slices.Clone(data)
		flipped[n] ^= 0x10
		if got, err := ReadSnapshot(bytes.NewReader(flipped)); err == nil && !reflect.DeepEqual(got, want) {
			t.Fatalf("damage at byte %d gives other rows", n)
		}
	}
}

const consulMeta = `{"Version":1,"ID":"2-5-1477944140022"}`

// archive returns a snapshot whose checksum is that of summed.
func archive(t *testing.T, meta string, state, summed []byte) *bytes.Buffer {
	t.Helper()
	var out bytes.Buffer
	zipped := gzip.NewWriter(&out)
	files := tar.NewWriter(zipped)
	sums := fmt.Sprintf("%x  %s\n%x  %s\n", sha256.Sum256(summed), stateName, sha256.Sum256([]byte(meta)), metaName)
	for _, f := range [][2]string{{metaName, meta}, {stateName, string(state)}, {sumsName, sums}} {
		if err := files.WriteHeader(&tar.Header{Name: f[0], Size: int64(len(f[1]))}); err != nil {
			t.Fatal(err)
		}
		files.Write([]byte(f[1]))
	}
	files.Close()
	zipped.Close()
	return &out
}

type object = map[string]any

// stateOf encodes a header, and then type bytes and rows in turn.
func stateOf(values ...any) []byte {
	var out bytes.Buffer
	enc := codec.NewEncoder(&out, new(codec.MsgpackHandle))
	enc.MustEncode(object{"LastIndex": 5})
	for _, v := range values {
		enc.MustEncode(v) // an integer below 128 is one byte
	}
	return out.Bytes()
}

func TestBadSnapshots(t *testing.T) {
	good := stateOf(keyRow, object{"Key": "a"})
	cut, wrongType := good[:len(good)-1], stateOf(keyRow, object{"Flags": []int{1}})
	for want, file := range map[string]*bytes.Buffer{
		"this is not a snapshot of Consul: unexpected EOF":                  {},
		"restore those of muster with":                                      archive(t, `{"Format":1}`, good, good),
		"the snapshot is damaged: the checksum of state.bin does not match": archive(t, consulMeta, cut, good),
		"state.bin has an unknown format: its header has no index":          archive(t, consulMeta, []byte("x"), []byte("x")),
		"state.bin has an unknown format: row 1, of type 2":                 archive(t, consulMeta, cut, cut),
		"has an unknown format: row 1":                                      archive(t, consulMeta, wrongType, wrongType),
	} {
		if _, err := ReadSnapshot(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Releases after 1.7 add fields and types of rows, some of which are no maps.
func TestLaterFields(t *testing.T) {
	state := stateOf(
		catalogRow, object{"Node": "a", "PeerName": "east", "Service": object{"ID": "theirs"}},
		catalogRow, object{"Node": "a", "Locality": object{"Region": "eu"}, "New": object{"A": []int{1}}},
		35, []byte{1, 2}, 99, []any{object{"A": 1}},
		tokenRow, object{"TemplatedPolicies": []any{object{"TemplateID": "x", "TemplateName": "builtin/node", "TemplateVariables": object{"Name": "n1"}}}},
	)
	s, err := ReadSnapshot(archive(t, consulMeta, state, state))
	if err != nil {
		t.Fatal(err)
	}
	equal(t, "nodes", s.Nodes, []*Node{{Node: "a", PeerName: "east", Services: []Service{{ID: "theirs"}}}, {Node: "a", Locality: &catalog.Locality{Region: "eu"}}})
	equal(t, "others", slices.Sorted(maps.Keys(s.Others)), []string{"peerings", "rows of type 99"})
	equal(t, "variable", s.Tokens[0].TemplatedPolicies[0].TemplateVariables.Name, "n1")
}
