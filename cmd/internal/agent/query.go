package agent

import (
	"context"

	"muster/dns/client"
)

// DNSReply is a DNS reply in text form, and DNSOptions configures a query.
type (
	DNSReply   = client.Reply
	DNSOptions = client.Options
)

// QueryDNS queries the DNS server at "host:port" and returns its reply, whatever the rcode. An error means that there
// was no reply.
func QueryDNS(ctx context.Context, server, name, qtype string, o DNSOptions) (*DNSReply, error) {
	return client.Query(ctx, server, name, qtype, o)
}
