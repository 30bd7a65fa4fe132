package config

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/tailscale/hujson"

	"muster/catalog"
	"muster/catalog/pkg/decode"
)

const schemaFile = "../../../contrib/schema/muster.schema.json"

var writeSchema = flag.Bool("write-schema", false, "write "+schemaFile+" anew")

type object = map[string]any

// schemaMaker generates the JSON schema of config files from the structs.
type schemaMaker struct {
	rows map[string]docRow // rows of the manual, by key
	defs object
}

// choices are the keys that accept only certain strings. TestSchemaChoices compares them with the loader.
var choices = map[string][]string{
	"log_level":                       {"trace", "debug", "info", "warn", "error", "TRACE", "DEBUG", "INFO", "WARN", "ERROR"},
	"dns_config.recursor_strategy":    {"sequential", "random"},
	"guard.when_all_critical":         {"none", "all", "last_passing"},
	"service.guard.when_all_critical": {"none", "all", "last_passing"},
	"acl.default_policy":              {"allow", "deny"},
	"acl.down_policy":                 {"allow", "deny", "extend-cache", "async-cache"},
	"check.status":                    {"", "passing", "warning", "critical"},
}

// value returns the schema of a value. null is always allowed, and means absent.
func (m *schemaMaker) value(t reflect.Type, at string) object {
	named := func(name string) object {
		if m.defs[name] == nil {
			m.defs[name] = object{} // define it first, because its members may refer to it
			m.defs[name] = m.structure(t, name+".")
		}
		return object{"anyOf": []any{object{"$ref": "#/$defs/" + name}, object{"type": "null"}}}
	}
	switch {
	case t.Kind() == reflect.Pointer:
		return m.value(t.Elem(), at)
	case t == reflect.TypeFor[time.Duration]():
		return object{"type": []string{"string", "integer", "null"}, "pattern": durationPattern}
	case t == reflect.TypeFor[catalog.ServiceDefinition]():
		return named("service")
	case t == reflect.TypeFor[catalog.CheckDefinition]():
		return named("check")
	case t == reflect.TypeFor[watchDefinition]():
		return named("watch")
	}
	switch t.Kind() {
	case reflect.Bool:
		return object{"type": []string{"boolean", "null"}}
	case reflect.String:
		if c := choices[at]; c != nil {
			var all []any
			for _, text := range c {
				all = append(all, text)
			}
			return object{"enum": append(all, nil)}
		}
		return object{"type": []string{"string", "null"}}
	case reflect.Slice:
		return object{"type": []string{"array", "null"}, "items": m.value(t.Elem(), at)}
	case reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": m.value(t.Elem(), at+".NAME")}
	case reflect.Struct:
		return m.structure(t, at+".")
	case reflect.Interface: // only the loader validates it
		return object{}
	case reflect.Float64:
		return object{"type": []string{"number", "null"}}
	case reflect.Uint, reflect.Uint32, reflect.Uint64:
		return object{"type": []string{"integer", "null"}, "minimum": 0}
	}
	return object{"type": []string{"integer", "null"}}
}

const durationPattern = `^[-+]?(0|([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$`

// structure returns the schema of a struct. prefix precedes its keys in the manual.
func (m *schemaMaker) structure(t reflect.Type, prefix string) object {
	properties := object{}
	m.members(t, prefix, properties)
	return object{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
}

// members adds the keys of a struct, nested by their dotted names.
func (m *schemaMaker) members(t reflect.Type, prefix string, to object) {
	for _, k := range decode.Keys(t) {
		path := strings.Split(k.Name, ".")
		table, at := to, prefix
		for _, name := range path[:len(path)-1] {
			if table[name] == nil {
				table[name] = object{"type": []string{"object", "null"}, "properties": object{}, "additionalProperties": false}
			}
			table, at = table[name].(object)["properties"].(object), at+name+"."
		}
		first := path[len(path)-1]
		if k.Name != strings.ToLower(k.Name) {
			first = strings.ToLower(first) // untagged fields are single words
		}
		for _, name := range append([]string{first}, k.Aliases...) {
			s := m.value(fileType(k.Type), at+first)
			if row := m.rows[at+name]; row != nil {
				s["description"] = strings.ReplaceAll(row["meaning"], "`", "")
			}
			table[name] = s
		}
	}
}

// foreign adds the Consul keys that muster recognizes.
func (m *schemaMaker) foreign(root object) {
	put := func(name string, schema object) {
		at := root
		parts := keyParts(name)
		switch parts[0] {
		case "SERVICE", "CHECK", "WATCH":
			at, parts = m.defs[strings.ToLower(parts[0])].(object), parts[1:]
		}
		for _, p := range parts[:len(parts)-1] {
			at = at["properties"].(object)[p].(object)
		}
		at["properties"].(object)[parts[len(parts)-1]] = schema
	}
	for _, g := range foreignGroups {
		schema := object{"description": "Consul's; without effect here", "deprecated": true}
		if g.refused {
			idle := []any{nil, false, 0, "", []any{}, object{}}
			schema = object{"description": "Consul's; refused here: " + g.advice, "enum": idle, "deprecated": true}
		}
		for _, name := range strings.Fields(g.keys) {
			put(name, schema)
		}
	}
}

// keyParts splits a key path. One Consul key contains a dot.
func keyParts(name string) []string {
	parts := strings.Split(strings.Replace(name, "1.9", "1/9", 1), ".")
	parts[len(parts)-1] = strings.Replace(parts[len(parts)-1], "1/9", "1.9", 1)
	return parts
}

func makeSchema(t *testing.T) []byte {
	t.Helper()
	m := &schemaMaker{rows: docKeys(t), defs: object{}}
	root := m.structure(reflect.TypeFor[fileKeys](), "")
	root["type"] = "object"
	m.foreign(root)
	root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	root["title"] = "configuration of a muster agent"
	root["description"] = "Keys as contrib/docs/reference lists them. Links are relative to that folder. The agent reads comments and trailing commas too, and keys without regard to case and underscores."
	root["$defs"] = m.defs
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	enc.SetIndent("", " ")
	if err := enc.Encode(root); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestSchemaMatchesStructs(t *testing.T) {
	want := makeSchema(t)
	if *writeSchema {
		if err := os.WriteFile(schemaFile, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(schemaFile)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is not what the structs and the page say (%v): go test -run Schema ./cmd/internal/config -write-schema", schemaFile, err)
	}
}

// schemaValidator returns a function that validates a config file against the schema.
func schemaValidator(t *testing.T) func(text []byte) error {
	t.Helper()
	f, err := os.Open(schemaFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	doc, err := jsonschema.UnmarshalJSON(f)
	if err != nil {
		t.Fatal(err)
	}

	// The library would resolve a file name against the working directory, and fails if that has a space.
	const name = "urn:muster:schema"
	c := jsonschema.NewCompiler()
	if err := c.AddResource(name, doc); err != nil {
		t.Fatal(err)
	}
	schema, err := c.Compile(name)
	if err != nil {
		t.Fatal(err)
	}
	return func(text []byte) error {
		plain, err := hujson.Standardize(slices.Clone(text))
		if err != nil {
			return err
		}
		value, err := jsonschema.UnmarshalJSON(bytes.NewReader(plain))
		if err != nil {
			return err
		}
		return schema.Validate(value)
	}
}

var jsonBlock = regexp.MustCompile("(?s)```json\n(.*?)```")

// The schema accepts the examples in the manual and packages.
func TestSchemaAcceptsExamples(t *testing.T) {
	fault, tried := schemaValidator(t), 0
	try := func(name string, text []byte) {
		tried++
		if err := fault(text); err != nil {
			t.Errorf("%s: %v\n%s", name, err, text)
		}
	}
	files, _ := filepath.Glob("../../../contrib/example/*.json")
	for _, file := range append(files, "../../../contrib/package/muster.json") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		try(file, text)
	}
	pages := `use/services use/primaries use/lookups use/resolver run/access run/backups run/upgrades integrate/zones
		reference/acls reference/addresses reference/by-hand reference/configuration reference/dns reference/health
		reference/definitions reference/sources reference/load reference/security`
	for page := range strings.FieldsSeq(pages) {
		text, err := os.ReadFile("../../../contrib/docs/" + page + ".md")
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range jsonBlock.FindAllSubmatch(text, -1) {
			try(page, block[1])
		}
	}
	if tried < 10 {
		t.Errorf("only %d examples were found", tried)
	}
}

// For every key, the schema accepts the values that the loader accepts, and rejects other types.
func TestSchemaAgreesWithTheAgent(t *testing.T) {
	fault := schemaValidator(t)
	eachKey(reflect.TypeFor[fileKeys](), "", func(key string, kind reflect.Type) {
		for _, value := range append(sampleValues(key, kind), nil) {
			if text := fileWith(t, key, value); fault(text) != nil {
				t.Errorf("%s: %v", text, fault(text))
			}
		}
		wrong := fileWith(t, key, []any{[]any{1}})
		if fault(wrong) == nil {
			t.Errorf("%s is taken", wrong)
		}
	})
	for text, right := range map[string]bool{
		`{"node_nam": "a"}`: false, `{"service": {"name": "a", "chekc": {}}}`: false, `{"services": [{"name": "a", "port": "80"}]}`: false,
		`{"check": {"id": "a", "ttl": "10"}}`: false, `{"check": {"id": "a", "ttl": "1h30m"}}`: true, `{"check": {"check_id": "a", "script_args": ["x"]}}`: true,
		`{"connect": {"enabled": true}, "service": {"name": "a", "connect": {}}}`: true, `{"acl": {"enabled": true}}`: true, `{"acl": {"enable_token_inheritance": true}}`: false,
	} {
		b := newBuilder(LoadOptions{})
		b.decode("f", []byte(text))
		if err := fault([]byte(text)); (err == nil) != right || (len(b.problems) == 0) != right {
			t.Errorf("%s: the schema says %v, the agent %v", text, err, b.problems)
		}
	}
}

// The loader accepts exactly the strings that the schema lists.
func TestSchemaChoices(t *testing.T) {
	for key, texts := range choices {
		table, member, _ := strings.Cut(key, ".")
		wrap := func(value string) []byte {
			switch {
			case table == "check":
				return fileWith(t, "check", map[string]any{"name": "a", "ttl": "1m", member: value})
			case strings.HasPrefix(key, "service.guard."):
				return fileWith(t, "service", map[string]any{"name": "a", "guard": map[string]any{"when_all_critical": value}})
			}
			return fileWith(t, key, value)
		}
		for _, value := range texts {
			if _, problems := built(prerequisites(t, key), wrap(value)); len(problems) > 0 {
				t.Errorf("%s: %q is refused: %v", key, value, problems)
			}
		}

		onlyWarns := key == "check.status" // see TestUnknownFirstStatusIsCritical. An editor still marks the value
		if _, problems := built(wrap("nonsense")); len(problems) == 0 && !onlyWarns {
			t.Errorf("%s takes any text", key)
		}
	}
}
