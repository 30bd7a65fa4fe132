// Package footprint estimates how many bytes a value takes.
//
// It visits every exported field. An estimate that is written by hand lists the fields that are usually large, and
// whoever fills one of the others gets past the limit that relies on it.
//
// The result depends on the processor and on the release, so no rule of the replicated state may use it.
package footprint

import "reflect"

// mapEntryBytes is what an entry of a map takes besides its key and its value.
const mapEntryBytes = 16

// Of returns about the bytes of a value and of all that it refers to. A text counts with the escapes that it gets in
// JSON, so the result also stands for the encoded value. What is referred to twice counts twice, and v must have no cycle.
func Of(v any) int {
	if v == nil {
		return 0
	}
	return whole(reflect.ValueOf(v))
}

func whole(v reflect.Value) int { return int(v.Type().Size()) + behind(v) }

// behind returns the bytes that a value refers to.
func behind(v reflect.Value) (size int) {
	switch v.Kind() {
	case reflect.String:
		return ofText(v.String())
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			return whole(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); field.CanInterface() {
				size += behind(field)
			}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return v.Len() * 4 / 3 // as base64
		}
		for i := range v.Len() {
			size += whole(v.Index(i))
		}
	case reflect.Map:
		return ofMap(v)
	}
	return size
}

func ofMap(v reflect.Value) (size int) {
	if v.Len() == 0 {
		return 0
	}

	// Most maps have this type, and reflection would allocate for each of their entries.
	if texts, is := reflect.TypeAssert[map[string]string](v); is {
		headers := 2 * int(v.Type().Key().Size())
		for key, value := range texts {
			size += mapEntryBytes + headers + ofText(key) + ofText(value)
		}
		return size
	}

	for entry := v.MapRange(); entry.Next(); {
		size += mapEntryBytes + whole(entry.Key()) + whole(entry.Value())
	}
	return size
}

func ofText(text string) int {
	size := len(text)
	for i := range len(text) {
		switch c := text[i]; {
		case c == '"', c == '\\', c == '\n':
			size++
		case c < ' ', c == '<', c == '>', c == '&':
			size += len(`\u003c`) - 1
		}
	}
	return size
}
