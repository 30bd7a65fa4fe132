package rowjson

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
)

// Writer appends objects to Data, byte for byte as encoding/json writes them.
type Writer struct {
	Data []byte
	err  error
}

// Begin starts an object.
func (w *Writer) Begin() { w.Data = append(w.Data, '{') }

// End ends an object. It returns the first error since the previous End.
func (w *Writer) End() error {
	w.Data = append(w.Data, '}')
	err := w.err
	w.err = nil
	return err
}

// Object starts a nested object. Close ends it.
func (w *Writer) Object(name string) {
	w.name(name)
	w.Begin()
}

// Close ends a nested object.
func (w *Writer) Close() { w.Data = append(w.Data, '}') }

// Any writes a whole object with encoding/json.
func (w *Writer) Any(object any) error {
	body, err := json.Marshal(object)
	w.Data = append(w.Data, body...)
	return err
}

// name starts a field. The name must need no escaping.
func (w *Writer) name(name string) {
	if w.Data[len(w.Data)-1] != '{' {
		w.Data = append(w.Data, ',')
	}
	w.Data = append(w.Data, '"')
	w.Data = append(w.Data, name...)
	w.Data = append(w.Data, '"', ':')
}

// Text writes a string.
func (w *Writer) Text(name, text string) {
	w.name(name)
	w.text(text)
}

func (w *Writer) text(text string) {
	for i := range len(text) {
		if b := text[i]; !isLiteral[b] || b == '<' || b == '>' || b == '&' {
			w.value(text)
			return
		}
	}
	w.Data = append(w.Data, '"')
	w.Data = append(w.Data, text...)
	w.Data = append(w.Data, '"')
}

// OptionalText writes a string unless it is empty.
func (w *Writer) OptionalText(name, text string) {
	if text != "" {
		w.Text(name, text)
	}
}

// OptionalTexts writes a list unless it is empty.
func (w *Writer) OptionalTexts(name string, list []string) {
	if len(list) == 0 {
		return
	}
	w.name(name)
	w.Data = append(w.Data, '[')
	for i, text := range list {
		if i > 0 {
			w.Data = append(w.Data, ',')
		}
		w.text(text)
	}
	w.Data = append(w.Data, ']')
}

// Bytes writes data in base64.
func (w *Writer) Bytes(name string, data []byte) {
	w.name(name)
	if data == nil {
		w.Data = append(w.Data, "null"...)
		return
	}
	w.Data = append(w.Data, '"')
	w.Data = base64.StdEncoding.AppendEncode(w.Data, data)
	w.Data = append(w.Data, '"')
}

// Uint writes a number.
func (w *Writer) Uint(name string, n uint64) {
	w.name(name)
	w.Data = strconv.AppendUint(w.Data, n, 10)
}

// OptionalUint writes a number unless it is 0.
func (w *Writer) OptionalUint(name string, n uint64) {
	if n != 0 {
		w.Uint(name, n)
	}
}

// Int writes a number.
func (w *Writer) Int(name string, n int) {
	w.name(name)
	w.Data = strconv.AppendInt(w.Data, int64(n), 10)
}

// OptionalInt writes a number unless it is 0.
func (w *Writer) OptionalInt(name string, n int) {
	if n != 0 {
		w.Int(name, n)
	}
}

// OptionalBool writes a boolean unless it is false.
func (w *Writer) OptionalBool(name string, b bool) {
	if b {
		w.name(name)
		w.Data = append(w.Data, "true"...)
	}
}

// Raw writes a value that is already JSON.
func (w *Writer) Raw(name, value string) {
	w.name(name)
	w.Data = append(w.Data, value...)
}

// Value writes any value with encoding/json.
func (w *Writer) Value(name string, value any) {
	w.name(name)
	w.value(value)
}

func (w *Writer) value(value any) {
	body, err := json.Marshal(value)
	if err != nil && w.err == nil {
		w.err = err
	}
	w.Data = append(w.Data, body...)
}
