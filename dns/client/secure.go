package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	mdns "github.com/miekg/dns"

	"muster/dns/resolve"
)

const (
	// queryBlock is the block size of padded queries (RFC 8467 section 4.1).
	queryBlock = 128
	// optionHeader is the size of an option's code and length.
	optionHeader = 4
	// httpsPath is the path of DNS over HTTPS, and httpsType the media type of its messages (RFC 8484).
	httpsPath, httpsType = "/dns-query", "application/dns-message"
)

// dial connects to a server over a transport, "udp", "tcp" or "tls".
func (o *Options) dial(ctx context.Context, network, server string) (net.Conn, error) {
	if network != "tls" {
		return new(net.Dialer).DialContext(ctx, network, server)
	}
	cfg := o.TLS.Clone()
	cfg.NextProtos = []string{"dot"}
	return (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", server)
}

// padQuery pads a query, so that its size reveals little about the name.
func padQuery(m *mdns.Msg) {
	o := m.IsEdns0()
	over := (m.Len() + optionHeader) % queryBlock
	o.Option = append(o.Option, &mdns.EDNS0_PADDING{Padding: make([]byte, (queryBlock-over)%queryBlock)})
}

// exchangeHTTPS sends one query by POST to /dns-query.
func exchangeHTTPS(ctx context.Context, server string, q resolve.Question, o Options) (*Reply, error) {
	m := newQuery(q, o)
	m.Id = 0 // lets HTTP caches store the reply (RFC 8484 section 4.1)
	padQuery(m)
	query, err := m.Pack()
	if err != nil {
		return nil, fmt.Errorf("pack the question: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	at := server
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { at = c.Conn.RemoteAddr().String() }})
	req, err := http.NewRequestWithContext(traced, http.MethodPost, "https://"+server+httpsPath, bytes.NewReader(query))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", httpsType)
	req.Header.Set("Accept", httpsType)
	transport := &http.Transport{TLSClientConfig: o.TLS.Clone(), ForceAttemptHTTP2: true, DisableKeepAlives: true}
	begun := time.Now()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, noReply(ctx, "https", server, o.Timeout, err)
	}
	defer resp.Body.Close()
	msg, err := io.ReadAll(io.LimitReader(resp.Body, mdns.MaxMsgSize+1))
	if err != nil {
		return nil, noReply(ctx, "https", server, o.Timeout, err)
	}
	took := time.Since(begun)
	if kind := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || kind != httpsType {
		return nil, fmt.Errorf("%s (https): the server replies %s (%s) at %s, and no DNS message", server, resp.Status, kind, httpsPath)
	}
	return parseReply(m, msg, server, at, "https", took)
}

// parseReply parses the reply from an HTTP response or a QUIC stream, where no other reply can arrive.
func parseReply(query *mdns.Msg, msg []byte, server, at, protocol string, took time.Duration) (*Reply, error) {
	if !isReplyTo(msg, query) {
		return nil, fmt.Errorf("%s (%s): the reply is to another question", server, protocol)
	}
	reply := new(mdns.Msg)
	if err := reply.Unpack(msg); err != nil {
		return nil, fmt.Errorf("the reply of %s cannot be read: %w", server, err)
	}
	r := newReply(reply)
	r.Server, r.Protocol, r.Took, r.Size = at, protocol, took, len(msg)
	return r, nil
}
