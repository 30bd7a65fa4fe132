package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestEachConnectionHasItsOwnToken(t *testing.T) {
	for name, start := range map[string]func(http.Handler) *httptest.Server{"http": httptest.NewServer, "https": httptest.NewTLSServer} {
		srv := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Connection", "close")
			_, _ = io.WriteString(w, r.Header.Get(tokenHeader))
		}))
		defer srv.Close()
		tokens, refusal := make(chan string, 1), errors.New("not the agent")
		c, err := New(Config{Addr: srv.URL, Token: "unused", TLS: srv.Client().Transport.(*http.Transport).TLSClientConfig,
			TokenFor: func(context.Context, net.Conn) (string, error) {
				if token, open := <-tokens; open {
					return token, nil
				}
				return "", refusal
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, token := range []string{"first", "", "second"} {
			tokens <- token
			if got, err := c.Raw(t.Context(), "/", nil, 100); err != nil || string(got.Body) != token {
				t.Errorf("%s: sent %q, want %q: %v", name, got.Body, token, err)
			}
		}
		close(tokens)
		if _, err := c.Raw(t.Context(), "/", nil, 100); !errors.Is(err, refusal) {
			t.Errorf("%s: %v, want the refusal", name, err)
		}
	}
}
