package client

import (
	"bytes"
	"io"
	"net/http"
)

// inProcess serves a client's requests with a handler of this process, on the calling goroutine. It buffers each
// response in memory.
type inProcess struct{ http.Handler }

// RoundTrip implements http.RoundTripper.
func (v inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	served := r.Clone(r.Context())
	if served.Body == nil {
		served.Body = http.NoBody
	}
	served.RequestURI, served.RemoteAddr = r.URL.RequestURI(), "in-process"
	w := &responseBuffer{header: http.Header{}}
	v.ServeHTTP(w, served)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	w.WriteHeader(http.StatusOK) // unless the handler has set a status
	return &http.Response{
		StatusCode: w.status, Header: w.sent, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()), Request: r,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
	}, nil
}

// responseBuffer is an http.ResponseWriter that stores the response.
type responseBuffer struct {
	header, sent http.Header
	status       int // 0: none yet
	body         bytes.Buffer
}

func (a *responseBuffer) Header() http.Header { return a.header }

func (a *responseBuffer) WriteHeader(status int) {
	if a.status == 0 && status >= 200 {
		a.status, a.sent = status, a.header.Clone()
	}
}

func (a *responseBuffer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.body.Write(p)
}
