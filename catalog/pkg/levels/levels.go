// Package levels reads the struct tag that says which state level has added a field:
//
//	AddressLimit int `json:",omitempty" level:"5"`
//
// An older release drops such a field when it decodes a value. [At] does the same, so that newer code can store, hash
// and save exactly what that release has.
//
// Tags are found through exported fields, pointers and slices. They are not found through maps and interfaces.
package levels

import (
	"bytes"
	"encoding/json"
	"reflect"
)

// At returns a value without the fields that are newer than a level. It copies only the parts that change, and never
// modifies v. So a pointer comes back as it is if no such field is set.
func At[T any](level int, v T) T {
	value := reflect.ValueOf(v)
	if older, changed := shapeOf(value.Type()).at(level, value); changed {
		return older.Interface().(T)
	}
	return v
}

func (s *shape) at(level int, v reflect.Value) (out reflect.Value, changed bool) {
	if s.newest <= level {
		return v, false
	}
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			break
		}
		if target, changed := s.at(level, v.Elem()); changed {
			return target.Addr(), true
		}
	case reflect.Slice:
		for n := range v.Len() {
			if item, changed := s.at(level, v.Index(n)); changed {
				out = copyOnce(out, v)
				out.Index(n).Set(item)
			}
		}
	case reflect.Struct:
		for _, f := range s.fields {
			if value, changed := f.at(level, v.Field(f.index)); changed {
				out = copyOnce(out, v)
				out.Field(f.index).Set(value)
			}
		}
	}
	return out, out.IsValid()
}

func (f field) at(level int, v reflect.Value) (out reflect.Value, changed bool) {
	if f.level > level {
		return reflect.Zero(v.Type()), !v.IsZero()
	}
	return f.shape.at(level, v)
}

// copyOnce returns a shallow copy of a struct or slice, unless made is that already.
func copyOnce(made, of reflect.Value) reflect.Value {
	if made.IsValid() {
		return made
	}
	made = reflect.New(of.Type()).Elem()
	if of.Kind() == reflect.Slice {
		of = reflect.AppendSlice(made, of)
	}
	made.Set(of)
	return made
}

// SameAfter reports whether two values agree in all fields that are newer than a level. It compares their JSON, so the
// result is the same after a snapshot. A missing part equals an empty one.
func SameAfter[T any](level int, a, b *T) bool {
	return shapeOf(reflect.TypeOf(a)).same(level, reflect.ValueOf(a), reflect.ValueOf(b))
}

func (s *shape) same(level int, a, b reflect.Value) bool {
	if s.newest <= level {
		return true
	}
	if a.Kind() != reflect.Struct {
		for n := range max(length(a), length(b)) {
			if !s.same(level, element(a, n), element(b, n)) {
				return false
			}
		}
		return true
	}
	for _, f := range s.fields {
		if !f.same(level, a.Field(f.index), b.Field(f.index)) {
			return false
		}
	}
	return true
}

func (f field) same(level int, a, b reflect.Value) bool {
	switch {
	case f.level <= level:
		return f.shape.same(level, a, b)
	case length(a) == 0 || length(b) == 0:
		return length(a) == length(b)
	}
	textA, errA := json.Marshal(a.Interface())
	textB, errB := json.Marshal(b.Interface())
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

// length returns the length of a slice or map. Any other value has length 1, or 0 if it is zero.
func length(v reflect.Value) int {
	switch {
	case v.Kind() == reflect.Slice, v.Kind() == reflect.Map:
		return v.Len()
	case v.IsZero():
		return 0
	}
	return 1
}

// element returns an item of a slice or the target of a pointer. It is zero if there is none.
func element(v reflect.Value, n int) reflect.Value {
	switch {
	case n >= length(v):
		return reflect.Zero(v.Type().Elem())
	case v.Kind() == reflect.Pointer:
		return v.Elem()
	}
	return v.Index(n)
}

// Newest returns the highest level among the fields of a type, or 0.
func Newest[T any]() int { return shapeOf(reflect.TypeFor[T]()).newest }
