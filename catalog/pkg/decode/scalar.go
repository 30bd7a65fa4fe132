package decode

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/tailscale/hujson"
)

// text returns a literal's string value.
func text(v hujson.ValueTrimmed) string {
	literal, _ := v.(hujson.Literal)
	if n := len(literal); n >= 2 && literal[0] == '"' && bytes.IndexByte(literal, '\\') < 0 {
		return string(literal[1 : n-1]) // no escapes, and parse has validated the rest
	}
	return literal.String()
}

// read decodes a string with a TextReader.
func (d *decoder) read(to reflect.Value, v *hujson.Value, at path, read TextReader) {
	if v.Value.Kind() != '"' {
		d.wants(v, at, "a string")
		return
	}
	if err := read(at.text, to.Addr().Interface(), text(v.Value)); err != nil {
		d.report(v.StartOffset, at, "%v", err)
	}
}

// replacement is what HCL's escapes, such as \xff, become if their bytes are not UTF-8.
const replacement = "\ufffd"

func (d *decoder) scalar(to reflect.Value, v *hujson.Value, at path) {
	if to.Type() == durationType {
		d.duration(to, v, at)
		return
	}
	switch to.Kind() {
	case reflect.String:
		if v.Value.Kind() != '"' {
			d.wants(v, at, "a string")
			return
		}
		to.SetString(text(v.Value))
		if d.hcl && strings.Contains(to.String(), replacement) && !bytes.Contains(d.lines.text, []byte(replacement)) {
			d.tolerate(v.StartOffset, at, `has an escape for a byte above 127, which becomes U+FFFD; write only UTF-8 text, such as "\u00e9"`)
		}
	case reflect.Bool:
		if k := v.Value.Kind(); k != 't' && k != 'f' {
			d.wants(v, at, "true or false")
			return
		}
		to.SetBool(v.Value.Kind() == 't')
	default:
		d.number(to, v, at)
	}
}

// base64 decodes bytes as encoding/json writes them. They may be a secret, so the problem does not quote them.
func (d *decoder) base64(to reflect.Value, v *hujson.Value, at path) {
	data, err := base64.StdEncoding.DecodeString(text(v.Value))
	if err != nil {
		d.report(v.StartOffset, at, "is not base64")
		return
	}
	to.SetBytes(data)
}

func (d *decoder) number(to reflect.Value, v *hujson.Value, at path) {
	if v.Value.Kind() != '0' {
		d.wants(v, at, "a number")
		return
	}
	literal, bits := text(v.Value), to.Type().Bits
	if k := to.Kind(); d.opts.File && k != reflect.Float32 && k != reflect.Float64 {
		literal = trimFraction(literal)
	}
	var err error
	switch to.Kind() {
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		var n int64
		if n, err = strconv.ParseInt(literal, 10, bits()); err == nil {
			to.SetInt(n)
		}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		var n uint64
		if n, err = strconv.ParseUint(literal, 10, bits()); err == nil {
			to.SetUint(n)
		}
	case reflect.Float32, reflect.Float64:
		var n float64
		if n, err = strconv.ParseFloat(literal, bits()); err == nil {
			to.SetFloat(n)
		}
	default:
		panic(fmt.Sprintf("decode: no way to decode %v", to.Type()))
	}
	if err != nil {
		d.report(v.StartOffset, at, "%s", numberProblem(literal, err))
	}
}

// numberProblem explains why a JSON number does not fit its field.
func numberProblem(literal string, err error) string {
	shown := clip(literal, 40)
	switch {
	case errors.Is(err, strconv.ErrRange):
		return shown + " is out of range"
	case strings.ContainsAny(literal, ".eE"):
		return "wants a whole number, has " + shown
	}
	return shown + " is negative"
}

// isUnsetDuration reports whether a request gives "" for a duration. That counts as a missing key, because the HTTP API
// prints an unset duration in this way, and programs send back what they have read. In a file it is a mistake.
func (d *decoder) isUnsetDuration(t reflect.Type, v *hujson.Value) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t == durationType && !d.opts.File && v.Value.Kind() == '"' && text(v.Value) == ""
}

func (d *decoder) duration(to reflect.Value, v *hujson.Value, at path) {
	switch v.Value.Kind() {
	case '"':
		t, err := time.ParseDuration(text(v.Value))
		if err != nil {
			d.report(v.StartOffset, at, "invalid duration %q, write it as \"10s\" or \"1h30m\"", clip(text(v.Value), 40))
			return
		}
		to.SetInt(int64(t))
	case '0':
		d.number(to, v, at)
		if d.opts.File {
			d.bareDuration(time.Duration(to.Int()), v, at)
		}
	default:
		d.wants(v, at, "a duration such as \"10s\"")
	}
}

// untypedScalar decodes a literal of any type.
func (d *decoder) untypedScalar(v *hujson.Value, at path) any {
	var out any
	if err := json.Unmarshal(v.Value.(hujson.Literal), &out); err != nil {
		d.report(v.StartOffset, at, "%s is out of range", clip(text(v.Value), 40))
	}
	return out
}
