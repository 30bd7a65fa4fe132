package decode

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/tailscale/hujson"
)

// unwrap returns the element of a one-element list in a file. HCL-to-JSON converters write every object that way, and
// Consul accepts it.
func (d *decoder) unwrap(v *hujson.Value) *hujson.Value {
	for d.opts.File {
		array, ok := v.Value.(*hujson.Array)
		if !ok || len(array.Elements) != 1 {
			break
		}
		v = &array.Elements[0]
	}
	return v
}

// trimFraction turns a literal such as 8080.0 into an integer. It returns other literals unchanged.
func trimFraction(literal string) string {
	if !strings.ContainsAny(literal, ".eE") {
		return literal
	}
	n, err := strconv.ParseFloat(literal, 64)
	if err != nil || n != math.Trunc(n) || math.Abs(n) > 1<<53 {
		return literal
	}
	return strconv.FormatInt(int64(n), 10)
}

// bareDuration checks a duration that a file gives as a number. That means nanoseconds, but the author probably meant
// seconds, and a timeout of 5 ns fails every check.
func (d *decoder) bareDuration(t time.Duration, v *hujson.Value, at path) {
	switch {
	case t <= 0: // zero is unambiguous, and validation rejects negative values
	case t >= time.Millisecond:
		d.warn(v.StartOffset, at, "%d means nanoseconds; write %q", t.Nanoseconds(), t.String())
	default:
		write := fmt.Sprintf(`"%ds"`, t.Nanoseconds())
		if t >= 100 {
			write += fmt.Sprintf(` or "%dms"`, t.Nanoseconds())
		}
		d.tolerate(v.StartOffset, at, "%[1]d means %[1]d nanoseconds here; write %[2]s", t.Nanoseconds(), write)
	}
}

func listsObjects(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Struct
}

// plural returns the plural key of f and the number of objects in v. The number is 0 if there is no such key.
func (s *objectSchema) plural(f field, v *hujson.Value) (name string, several int) {
	many := s.fields[Fold(f.name)+"s"]
	array, ok := v.Value.(*hujson.Array)
	if f.list || !many.list || !ok || len(array.Elements) == 0 || array.Elements[0].Value.Kind() != '{' {
		return "", 0
	}
	return many.name, len(array.Elements)
}

// blocks merges repeated HCL blocks into the struct's list under their name or its plural. Two service {} blocks become
// services.
func (s *objectSchema) blocks(members []hujson.ObjectMember) []hujson.ObjectMember {
	count := map[string]int{}
	for i := range members {
		count[s.fields[Fold(text(members[i].Name.Value))].name]++
	}
	var out []hujson.ObjectMember
	lists := map[string]int{} // position of each list in out, by canonical name
	for _, m := range members {
		f := s.fields[Fold(text(m.Name.Value))]
		if many := s.fields[Fold(f.name)+"s"]; many.list && count[f.name] > 1 {
			f = many
		}
		i, began := lists[f.name]
		switch {
		case !f.list || m.Value.Value.Kind() != '{' && m.Value.Value.Kind() != '[':
			out = append(out, m)
		case !began:
			lists[f.name] = len(out)
			m.Name.Value, m.Value = hujson.String(f.name), hujson.Value{StartOffset: m.Value.StartOffset, Value: &hujson.Array{Elements: elements(m.Value)}}
			out = append(out, m)
		default:
			list := out[i].Value.Value.(*hujson.Array)
			list.Elements = append(list.Elements, elements(m.Value)...)
		}
	}
	return out
}

// elements returns a list's elements, or else the value alone.
func elements(v hujson.Value) []hujson.Value {
	if array, ok := v.Value.(*hujson.Array); ok {
		return array.Elements
	}
	return []hujson.Value{v}
}

// former renames a member whose key is a former one, and warns. now is nil if the value is empty.
func (d *decoder) former(m *hujson.ObjectMember, at path, known bool) (now *hujson.ObjectMember, ok bool) {
	if known || d.opts.Former == nil {
		return nil, false
	}
	f, ok := d.opts.Former(foreignKey(m, at))
	if !ok {
		return nil, false
	}
	if f.Warning == "" {
		f.Warning = "is " + f.Key + " now"
	}
	d.warn(m.Name.StartOffset, at, "%s", f.Warning)
	if isEmpty(&m.Value) {
		return nil, true
	}
	now = &hujson.ObjectMember{Name: hujson.Value{StartOffset: m.Name.StartOffset, Value: hujson.String(f.Key)}, Value: m.Value}
	if f.List != nil && m.Value.Value.Kind() != '[' {
		list := &hujson.Array{}
		for _, text := range f.List {
			list.Elements = append(list.Elements, hujson.Value{StartOffset: m.Value.StartOffset, Value: hujson.String(text)})
		}
		list.Elements = append(list.Elements, m.Value)
		now.Value = hujson.Value{StartOffset: m.Value.StartOffset, Value: list}
	}
	return now, true
}

// nested decodes a member whose name is a path, such as "telemetry.statsd_address", as if it were inside its table.
func (d *decoder) nested(to reflect.Value, schema *objectSchema, m *hujson.ObjectMember, at path) {
	table, rest, nested := strings.Cut(text(m.Name.Value), ".")
	inner := *m
	if !nested {
		d.structure(to, schema, &hujson.Value{StartOffset: m.Name.StartOffset, Value: &hujson.Object{Members: []hujson.ObjectMember{inner}}}, at)
		return
	}
	inner.Name.Value = hujson.String(rest)
	f := schema.fields[Fold(table)]
	if f.table == nil {
		to = to.FieldByIndex(f.index)
		f.table = d.opts.Shapes.of(to.Type())
	}
	d.nested(to, f.table, &inner, at.key(table))
}
