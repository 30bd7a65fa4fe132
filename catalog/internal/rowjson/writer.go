package rowjson

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
)

// Writer appends one object after the other to Data, as encoding/json writes them.
type Writer struct {
	Data []byte
	err  error
}

// Begin begins an object.
func (w *Writer) Begin() { w.Data = append(w.Data, '{') }

// End ends an object. The error is the first of all that were written since the last End.
func (w *Writer) End() error {
	w.Data = append(w.Data, '}')
	err := w.err
	w.err = nil
	return err
}

// Object begins an object that is a value. Its fields come next, and then Close.
func (w *Writer) Object(name string) {
	w.name(name)
	w.Begin()
}

// Close ends an object that is a value.
func (w *Writer) Close() { w.Data = append(w.Data, '}') }

// Any has encoding/json write an object of any kind.
func (w *Writer) Any(object any) error {
	body, err := json.Marshal(object)
	w.Data = append(w.Data, body...)
	return err
}

// name begins a field. Names are plain.
func (w *Writer) name(name string) {
	if w.Data[len(w.Data)-1] != '{' {
		w.Data = append(w.Data, ',')
	}
	w.Data = append(w.Data, '"')
	w.Data = append(w.Data, name...)
	w.Data = append(w.Data, '"', ':')
}

// Text writes a text.
func (w *Writer) Text(name, text string) {
	w.name(name)
	w.text(text)
}

func (w *Writer) text(text string) {
	for i := range len(text) {
		if b := text[i]; !isPlain[b] || b == '<' || b == '>' || b == '&' {
			w.value(text)
			return
		}
	}
	w.Data = append(w.Data, '"')
	w.Data = append(w.Data, text...)
	w.Data = append(w.Data, '"')
}

// SomeText writes a text unless it is empty.
func (w *Writer) SomeText(name, text string) {
	if text != "" {
		w.Text(name, text)
	}
}

// SomeTexts writes a list unless it is empty.
func (w *Writer) SomeTexts(name string, list []string) {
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

// Octets writes octets in base64.
func (w *Writer) Octets(name string, octets []byte) {
	w.name(name)
	if octets == nil {
		w.Data = append(w.Data, "null"...)
		return
	}
	w.Data = append(w.Data, '"')
	w.Data = base64.StdEncoding.AppendEncode(w.Data, octets)
	w.Data = append(w.Data, '"')
}

// Uint writes a number.
func (w *Writer) Uint(name string, n uint64) {
	w.name(name)
	w.Data = strconv.AppendUint(w.Data, n, 10)
}

// SomeUint writes a number unless it is 0.
func (w *Writer) SomeUint(name string, n uint64) {
	if n != 0 {
		w.Uint(name, n)
	}
}

// Int writes a number.
func (w *Writer) Int(name string, n int) {
	w.name(name)
	w.Data = strconv.AppendInt(w.Data, int64(n), 10)
}

// SomeInt writes a number unless it is 0.
func (w *Writer) SomeInt(name string, n int) {
	if n != 0 {
		w.Int(name, n)
	}
}

// SomeBool writes true, or nothing.
func (w *Writer) SomeBool(name string, b bool) {
	if b {
		w.name(name)
		w.Data = append(w.Data, "true"...)
	}
}

// Written writes a value that is JSON already.
func (w *Writer) Written(name, value string) {
	w.name(name)
	w.Data = append(w.Data, value...)
}

// Value has encoding/json write a value of any kind.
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
