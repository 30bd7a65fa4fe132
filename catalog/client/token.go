package client

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptrace"
)

const tokenHeader = "X-Consul-Token"

// tokenConn is a connection with the token that [Config.TokenFor] has chosen for it.
type tokenConn struct {
	net.Conn
	token string
}

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// withToken returns a dial function whose connections are tokenConns.
func withToken(dial dialFunc, tokenFor func(context.Context, net.Conn) (string, error)) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		token, err := tokenFor(ctx, conn)
		if err != nil {
			_ = conn.Close() // nothing was sent
			return nil, err
		}
		return tokenConn{conn, token}, nil
	}
}

// withTokenOfConnection returns a request that takes its token from a tokenConn. The transport calls GotConn before it
// writes the request, and again if it repeats the request on another connection.
func withTokenOfConnection(req *http.Request) *http.Request {
	return req.WithContext(httptrace.WithClientTrace(req.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		conn := got.Conn
		if secure, is := conn.(*tls.Conn); is {
			conn = secure.NetConn()
		}
		if c, is := conn.(tokenConn); is && c.token != "" {
			req.Header.Set(tokenHeader, c.token)
		} else if is {
			req.Header.Del(tokenHeader)
		}
	}}))
}
