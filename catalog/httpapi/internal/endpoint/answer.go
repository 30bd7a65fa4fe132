package endpoint

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"sync"
	"time"

	"muster/catalog/httpapi/convert"
)

// answer is the JSON of a list, which several requests may send.
type answer struct {
	size    int
	body    []byte
	gzipped func() []byte
	rows    reflect.Value // instead of body: a slice that is encoded while it is sent
}

// streamBytes is the size from which an answer is streamed, if its rows are those of the state and cost no memory.
const streamBytes = 1 << 20

func (r *Request) newAnswer(result Result) (*answer, error) {
	switch {
	case result.Missing:
		return &answer{}, nil
	case result.Bytes >= streamBytes:
		return &answer{size: result.Bytes, rows: reflect.ValueOf(result.Value)}, nil
	case wantsWANAddresses(r):
		convert.UseWANAddresses(result.Value)
	}
	body, _, err := (&Response{JSON: result.Value}).encode(r.Has("pretty"))
	return &answer{size: len(body), body: body, gzipped: sync.OnceValue(func() []byte { return compress(body) })}, err
}

// minReadRate is the bytes per second that a client must read after WriteTimeout, or it loses its room.
const minReadRate = 1 << 20

// send writes the answer with the status and headers of res.
func (a *answer) send(w http.ResponseWriter, res *Response, pretty, gzipOK bool) {
	gzipOK = gzipOK && a.size >= minGzipBytes
	if gzipOK {
		w.Header().Set("Content-Encoding", "gzip")
	}
	switch {
	case a.rows.IsValid():
		a.stream(w, res, pretty, gzipOK)
	case gzipOK:
		res.write(w, a.gzipped(), jsonType, false)
	default:
		res.write(w, a.body, jsonType, false)
	}
}

// stream writes the same bytes as [Response.encode], a row at a time.
func (a *answer) stream(w http.ResponseWriter, res *Response, pretty, gzipOK bool) {
	res.Meta.SetHeaders(w.Header())
	w.Header().Set("Content-Type", jsonType)
	w.Header().Add("Vary", "Accept-Encoding")
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(WriteTimeout + time.Duration(a.size/minReadRate)*time.Second))
	var to io.Writer = w
	if gzipOK {
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		defer z.Close()
		to = z
	}
	var chunk bytes.Buffer
	rows, before, end := json.NewEncoder(&chunk), "", "]"
	if pretty {
		before, end = "\n"+indent, "\n]\n"
		rows.SetIndent(indent, indent)
	}
	for i, separator := 0, "["; i < a.rows.Len(); i, separator = i+1, "," {
		chunk.WriteString(separator + before)
		if rows.Encode(a.rows.Index(i).Interface()) != nil {
			panic(http.ErrAbortHandler) // the client must not take a part for the whole
		}
		if chunk.Truncate(chunk.Len() - 1); chunk.Len() >= smallBytes { // Encode ends with a line break
			if _, err := chunk.WriteTo(to); err != nil {
				return // the client is gone, or too slow
			}
		}
	}
	chunk.WriteString(end)
	_, _ = chunk.WriteTo(to)
}
