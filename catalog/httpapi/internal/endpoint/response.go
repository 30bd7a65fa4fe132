package endpoint

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/catalog"
	"muster/catalog/acl"
	"muster/catalog/api"
	"muster/catalog/command"
)

const (
	// PlainText is the content type of errors and other text.
	PlainText = "text/plain; charset=utf-8"
	// InternalErrorText is all that a client learns about an internal error.
	InternalErrorText = "internal error; see the agent's log"
	jsonType          = "application/json"
	// minGzipBytes is the smallest body that is worth compressing.
	minGzipBytes = 1 << 10
)

// A Response is what a handler returns. The zero value is 200 with an empty body.
type Response struct {
	Status      int          // 0: 200
	JSON        any          // encoded as the body, unless nil
	Raw         []byte       // the body if JSON is nil
	ContentType string       // of Raw
	Meta        *QueryMeta   // set by reads of the state
	Header      http.Header  // additional headers
	Handler     http.Handler // if set, writes the whole response instead of the fields above
	Blocked     bool         // the request blocked or streams, so its duration is no latency

	forwarded bool    // another agent serves and authorizes the request
	answer    *answer // the body of a list, or JSON once it is encoded
}

// JSON returns a response with a JSON body.
func JSON(value any) Response { return Response{JSON: value} }

// Text returns a response with a plain text body.
func Text(text string) Response { return Response{Raw: []byte(text), ContentType: PlainText} }

// QueryMeta describes the index and freshness of a read.
type QueryMeta struct {
	Index     uint64
	Freshness catalog.Freshness
	Mode      catalog.Consistency

	cached bool // the request has ?cached, and the local copy was fresh enough
}

// consistencyNames are Consul's names for the modes.
var consistencyNames = map[catalog.Consistency]string{catalog.Default: "leader", catalog.Stale: "stale", catalog.Consistent: "consistent"}

// SetHeaders sets the X-Consul-* headers of a read.
func (m *QueryMeta) SetHeaders(h http.Header) {
	h.Set("X-Consul-Index", strconv.FormatUint(max(m.Index, 1), 10))
	h.Set("X-Consul-KnownLeader", strconv.FormatBool(m.Freshness.KnownLeader))
	h.Set("X-Consul-LastContact", strconv.FormatInt(m.Freshness.LastContact.Milliseconds(), 10))
	h.Set("X-Consul-Effective-Consistency", consistencyNames[m.Mode])
	h.Set("X-Consul-Query-Backend", "blocking-query")
	if m.cached {
		h.Set("X-Cache", "HIT")
		h.Set("Age", strconv.FormatInt(int64(m.Freshness.LastContact.Seconds()), 10))
	}
}

// Finish sends the outcome of work that runs in a Response.Handler: the error, or else the text.
func (r *Request) Finish(w http.ResponseWriter, text string, err error) {
	if err != nil {
		r.d.SendError(w, err)
		return
	}
	r.send(w, new(Text(text)), false)
}

func (r *Request) send(w http.ResponseWriter, res *Response, gzipOK bool) {
	if res.JSON != nil {
		var err error
		res.answer, err = newAnswer(res.JSON, r.Has("pretty"), streamBytes)
		if err != nil {
			r.d.SendError(w, err)
			return
		}
	}

	r.d.setDefaultPolicyHeader(w.Header())
	if r.Filtered && r.auth.secret != "" {
		w.Header().Set("X-Consul-Results-Filtered-By-Acls", "true")
	}
	if rights := r.auth.caller.Authorizer; r.KeysBelow != nil && rights != nil && r.auth.secret == "" {
		whole := r.ReportOnly() || rights.DecideBelow(acl.Key, *r.KeysBelow).Allows(acl.Read)
		w.Header().Set(api.WholePrefixHeader, strconv.FormatBool(whole))
	}
	if rules := r.missingRules(); rules != "" {
		w.Header().Set(api.MissingRulesHeader, rules)
	}
	if res.answer != nil {
		res.answer.send(w, res, r.Has("pretty"), gzipOK)
		return
	}
	res.write(w, res.Raw, res.ContentType, gzipOK)
}

func (res *Response) setHeaders(h http.Header) {
	maps.Copy(h, res.Header)
	if res.Meta != nil {
		res.Meta.SetHeaders(h)
	}
}

func setContentType(h http.Header, contentType string) {
	h.Set("Content-Type", contentType)
	h.Add("Vary", "Accept-Encoding")
}

func (res *Response) write(w http.ResponseWriter, body []byte, contentType string, gzipOK bool) {
	h := w.Header()
	res.setHeaders(h)
	if len(body) > 0 {
		setContentType(h, contentType)
	}
	if gzipOK && len(body) >= minGzipBytes {
		h.Set("Content-Encoding", "gzip")
		body = compress(body)
	}
	h.Set("Content-Length", strconv.Itoa(len(body)))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(WriteTimeout))
	w.WriteHeader(cmp.Or(res.Status, http.StatusOK))
	_, _ = w.Write(body) // fails only if the client is gone
}

// compressors holds gzip writers, because a new one allocates over a megabyte.
var compressors = sync.Pool{New: func() any {
	z, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return z
}}

func compress(body []byte) []byte {
	var b bytes.Buffer
	z := compressors.Get().(*gzip.Writer)
	defer compressors.Put(z)
	z.Reset(&b)
	_, _ = z.Write(body) // writes to a bytes.Buffer do not fail
	_ = z.Close()
	return b.Bytes()
}

// acceptsGzip reports whether Accept-Encoding allows gzip (RFC 9110 section 12.5.3).
func acceptsGzip(r *http.Request) bool {
	for item := range strings.SplitSeq(strings.Join(r.Header.Values("Accept-Encoding"), ","), ",") {
		coding, param, _ := strings.Cut(item, ";")
		if strings.EqualFold(strings.TrimSpace(coding), "gzip") {
			q, hasQ := strings.CutPrefix(strings.ReplaceAll(param, " ", ""), "q=")
			return !hasQ || strings.Trim(q, "0.") != ""
		}
	}
	return false
}

// statusError is an error with an HTTP status instead of a catalog code.
type statusError struct {
	status int
	text   string
	allow  string // the Allow header of a 405
}

func (e *statusError) Error() string { return e.text }

// Errorf returns an error that is sent with the given status. Prefer catalog.Errorf where a catalog code fits.
func Errorf(status int, format string, args ...any) error {
	return &statusError{status: status, text: fmt.Sprintf(format, args...)}
}

var (
	// ErrNoDatacenter has Consul's text for an unreachable datacenter. Clients match it.
	ErrNoDatacenter = Errorf(http.StatusInternalServerError, "No path to datacenter")
	// ErrNoRoute answers paths that no route serves.
	ErrNoRoute = Errorf(http.StatusNotFound, "no such endpoint: muster does not serve this path of Consul's API")
	// ErrNotShort is for other agents only; see [Request.CheckSize].
	ErrNotShort = Errorf(http.StatusSeeOther, "the value is too large for a short call")
	// ErrClientGone ends a request whose client has disconnected. The status, borrowed from nginx, separates such
	// requests from failures in the metrics.
	ErrClientGone = Errorf(499, "the client went away")
)

// AsServerError turns a command's NotFound or Conflict into a 500 with the same text. Consul answers so for sessions,
// locks and prepared queries, and its clients match both status and text.
func AsServerError(err error) error {
	code := catalog.CodeOf(err)
	fromState := !errors.Is(err, command.ErrNothingWritten) && !errors.Is(err, command.ErrOutcomeUnknown)
	if fromState && (code == catalog.NotFound || code == catalog.Conflict) {
		return Errorf(http.StatusInternalServerError, "%s", err.Error())
	}
	return err
}

// OneLine replaces control characters by spaces, so that text that quotes input stays on one line.
func OneLine(text string) string {
	return strings.Map(func(c rune) rune {
		if isControl(c) {
			return ' '
		}
		return c
	}, text)
}

// StreamWriter returns a writer for a response of any length. Each write has its own deadline.
func StreamWriter(w http.ResponseWriter) http.ResponseWriter {
	return &streamWriter{w, http.NewResponseController(w)}
}

type streamWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

// WriteHeader removes the duplicate of a header that both agents set on a forwarded response.
func (w *streamWriter) WriteHeader(status int) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.ResponseWriter.WriteHeader(status)
}

// Write clears the deadline afterwards, because an expired deadline kills an idle HTTP/2 stream.
func (w *streamWriter) Write(b []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(WriteTimeout))
	n, err := w.ResponseWriter.Write(b)
	_ = w.control.SetWriteDeadline(time.Time{})
	return n, err
}

// Unwrap lets http.ResponseController flush.
func (w *streamWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// StreamBody returns a reader for a request body of any length. Each read has its own deadline.
func StreamBody(w http.ResponseWriter, body io.ReadCloser) io.ReadCloser {
	return &streamBody{body, http.NewResponseController(w)}
}

type streamBody struct {
	io.ReadCloser
	control *http.ResponseController
}

// Read clears the deadline at the end of the body. The response may then take any time, and net/http can notice a
// disconnected client.
func (b *streamBody) Read(p []byte) (int, error) {
	_ = b.control.SetReadDeadline(time.Now().Add(BodyTimeout))
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
