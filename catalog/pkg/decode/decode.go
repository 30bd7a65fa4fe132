package decode

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tailscale/hujson"
)

var durationType = reflect.TypeFor[time.Duration]()

// value decodes v into the settable value to. The document's depth is bounded, so the recursion is.
func (d *decoder) value(to reflect.Value, v *hujson.Value, at path) {
	read := d.opts.Texts[to.Type()]
	if read != nil || to.Kind() != reflect.Slice && to.Kind() != reflect.Interface && to.Kind() != reflect.Pointer {
		v = d.unwrap(v)
	}
	d.notePosition(v, at)
	if read != nil {
		d.read(to, v, at, read)
		return
	}
	switch to.Kind() {
	case reflect.Pointer:
		fresh := reflect.New(to.Type().Elem())
		if p, ok := fresh.Interface().(interface{ Preset() }); ok {
			p.Preset()
		}
		d.value(fresh.Elem(), v, at)
		to.Set(fresh)
	case reflect.Struct:
		d.structure(to, d.opts.Shapes.of(to.Type()), v, at)
	case reflect.Map:
		d.mapping(to, v, at)
	case reflect.Slice:
		if to.Type().Elem().Kind() == reflect.Uint8 && v.Value.Kind() == '"' {
			d.base64(to, v, at)
			return
		}
		d.list(to, v, at)
	case reflect.Interface:
		if free := d.untyped(v, at); free != nil { // it stays nil for null
			to.Set(reflect.ValueOf(free))
		}
	default:
		d.scalar(to, v, at)
	}
}

// notePosition records a value's position.
func (d *decoder) notePosition(v *hujson.Value, at path) {
	if d.opts.Positions != nil {
		d.opts.Positions.offsets[at.folded] = v.StartOffset
	}
}

// structure decodes an object with the keys of schema into a struct.
func (d *decoder) structure(to reflect.Value, schema *objectSchema, v *hujson.Value, at path) {
	object, ok := v.Value.(*hujson.Object)
	if !ok {
		d.wants(v, at, "an object")
		return
	}
	members := object.Members
	if d.hcl {
		members = schema.blocks(members)
	}
	seen := map[string]*hujson.ObjectMember{} // by canonical name
	for i := range members {
		m := &members[i]
		if d.full() {
			return
		}
		name := text(m.Name.Value)
		f, ok := schema.fields[Fold(name)]
		if now, former := d.former(m, at.key(name), ok); former {
			if m = now; m == nil {
				continue
			}
			if strings.Contains(text(m.Name.Value), ".") {
				d.nested(to, schema, m, at)
				continue
			}
			name = text(m.Name.Value)
			f, ok = schema.fields[Fold(name)]
		}
		if !ok {
			d.unknown(m, at.key(name), Suggest(name, schema.names))
			continue
		}
		here := at.key(f.name)
		if first, twice := seen[f.name]; twice {
			d.duplicate(first, m, here)
			continue
		}
		seen[f.name] = m
		many, several := schema.plural(f, &m.Value)
		switch {
		case m.Value.Value.Kind() == 'n':
		case f.table == nil && d.isUnsetDuration(to.FieldByIndex(f.index).Type(), &m.Value):
		case several > 1:
			d.report(m.Value.StartOffset, here, "takes one value, not %d; the key for several is %q", several, many)
		case f.table != nil:
			table := d.unwrap(&m.Value)
			d.notePosition(table, here)
			d.structure(to, f.table, table, here)
		default:
			d.value(to.FieldByIndex(f.index), &m.Value, here)
		}
	}
}

// unknown handles a key that the struct lacks.
func (d *decoder) unknown(m *hujson.ObjectMember, at path, near string) {
	offset := m.Name.StartOffset
	if d.opts.Known != nil {
		if refusal, known := d.opts.Known(foreignKey(m, at)); known {
			if refusal != "" {
				d.report(offset, at, "%s", refusal)
			}
			return
		}
	}
	switch {
	case d.opts.AllowUnknown:
	case near != "":
		d.report(offset, at, "unknown key, did you mean %q?", near)
	default:
		d.report(offset, at, "unknown key")
	}
}

func foreignKey(m *hujson.ObjectMember, at path) ForeignKey {
	key := ForeignKey{Path: at.pattern, Text: at.text, Empty: isEmpty(&m.Value), HoldsObject: holdsObject(m.Value)}
	switch m.Value.Value.Kind() {
	case '"':
		key.Value = text(m.Value.Value)
	case '{', '[':
		key.Nested = true
	}
	return key
}

func holdsObject(v hujson.Value) bool {
	if list, is := v.Value.(*hujson.Array); is {
		return slices.ContainsFunc(list.Elements, holdsObject)
	}
	return v.Value.Kind() == '{'
}

// isEmpty reports whether a value is empty or false throughout.
func isEmpty(v *hujson.Value) bool {
	switch x := v.Value.(type) {
	case *hujson.Object:
		return !slices.ContainsFunc(x.Members, func(m hujson.ObjectMember) bool { return !isEmpty(&m.Value) })
	case *hujson.Array:
		return !slices.ContainsFunc(x.Elements, func(e hujson.Value) bool { return !isEmpty(&e) })
	}
	switch text(v.Value) {
	case "null", "false", "0", "":
		return true
	}
	return false
}

// duplicate reports a repeated key. In a file, a repeat with the same value is only a warning.
func (d *decoder) duplicate(first, again *hujson.ObjectMember, at path) {
	line, column := d.lines.at(first.Name.StartOffset)
	if d.opts.File && equal(&first.Value, &again.Value) {
		d.warn(again.Name.StartOffset, at, "is given twice with the same value, first at %d:%d", line, column)
		return
	}
	d.report(again.Name.StartOffset, at, "is given twice, first at %d:%d", line, column)
}

// equal reports whether two values differ only in blanks, comments, escapes and the order of keys.
func equal(a, b *hujson.Value) bool {
	if a.Value.Kind() != b.Value.Kind() {
		return false
	}
	switch x := a.Value.(type) {
	case *hujson.Object:
		byName := func(m, n hujson.ObjectMember) int { return strings.Compare(text(m.Name.Value), text(n.Name.Value)) }
		sorted := func(o *hujson.Object) []hujson.ObjectMember {
			return slices.SortedStableFunc(slices.Values(o.Members), byName)
		}
		return slices.EqualFunc(sorted(x), sorted(b.Value.(*hujson.Object)), func(m, n hujson.ObjectMember) bool {
			return byName(m, n) == 0 && equal(&m.Value, &n.Value)
		})
	case *hujson.Array:
		return slices.EqualFunc(x.Elements, b.Value.(*hujson.Array).Elements, func(v, w hujson.Value) bool { return equal(&v, &w) })
	}
	return text(a.Value) == text(b.Value)
}

func (d *decoder) mapping(to reflect.Value, v *hujson.Value, at path) {
	if to.Type().Key().Kind() != reflect.String {
		panic(fmt.Sprintf("decode: no way to decode %v", to.Type()))
	}
	object, ok := v.Value.(*hujson.Object)
	if !ok {
		d.wants(v, at, "an object")
		return
	}
	out := to // an existing map is extended
	if to.IsNil() {
		out = reflect.MakeMapWithSize(to.Type(), len(object.Members))
	}
	d.members(object, at, func(name string, v *hujson.Value, here path) {
		if v.Value.Kind() == 'n' {
			return
		}
		elem := reflect.New(to.Type().Elem()).Elem()
		d.value(elem, v, here)
		out.SetMapIndex(reflect.ValueOf(name).Convert(to.Type().Key()), elem)
	})
	to.Set(out)
}

// members calls each for the members of an object with free-form keys. Those keys are case-sensitive and must be
// unique.
func (d *decoder) members(object *hujson.Object, at path, each func(name string, v *hujson.Value, at path)) {
	seen := map[string]*hujson.ObjectMember{}
	for i := range object.Members {
		m := &object.Members[i]
		if d.full() {
			return
		}
		name := text(m.Name.Value)
		here := at.key(name)
		if first, twice := seen[name]; twice {
			d.duplicate(first, m, here)
			continue
		}
		seen[name] = m
		each(name, &m.Value, here)
	}
}

func (d *decoder) list(to reflect.Value, v *hujson.Value, at path) {
	array, ok := v.Value.(*hujson.Array)
	_, block := v.Value.(*hujson.Object)
	if block && d.hcl || d.opts.StringAsList && v.Value.Kind() == '"' {
		array, ok = &hujson.Array{Elements: []hujson.Value{*v}}, true
	}
	if !ok {
		d.wants(v, at, "a list")
		return
	}
	out := reflect.MakeSlice(to.Type(), len(array.Elements), len(array.Elements))
	for i := range array.Elements {
		if d.full() {
			return
		}
		d.value(out.Index(i), &array.Elements[i], at.index(i))
	}
	if d.opts.Given != nil && d.opts.Given(at.text) {
		out = reflect.AppendSlice(to, out)
	}
	to.Set(out)
}

// untyped decodes any value as encoding/json does. Only null gives nil.
func (d *decoder) untyped(v *hujson.Value, at path) any {
	switch x := v.Value.(type) {
	case *hujson.Object:
		out := make(map[string]any, len(x.Members))
		d.members(x, at, func(name string, v *hujson.Value, here path) { out[name] = d.untyped(v, here) })
		return out
	case *hujson.Array:
		out := make([]any, len(x.Elements))
		for i := range x.Elements {
			out[i] = d.untyped(&x.Elements[i], at.index(i))
		}
		return out
	}
	return d.untypedScalar(v, at)
}
