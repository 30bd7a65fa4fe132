package probes

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"

	"muster/catalog"
)

// openGRPC prepares a check that uses the gRPC health protocol.
func openGRPC(def *catalog.CheckDefinition, policy *egress) (probe, func()) {
	address, service, _ := strings.Cut(def.GRPC, "/")
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		var dialErr atomic.Pointer[error]
		conn, err := newGRPC(ctx, def, policy, address, &dialErr)
		if err != nil {
			return errorResult(ctx, "gRPC "+def.GRPC, err)
		}
		defer conn.Close()

		res := probeGRPC(ctx, conn, def, service)
		failed := dialErr.Load()
		if failed == nil || res.Status != catalog.Critical {
			return res
		}

		if ofDial := errorResult(ctx, "gRPC "+def.GRPC, *failed); ofDial.Status == "" {
			return ofDial // the error says nothing about the target
		}
		res.Refused = isRefusal(*failed)
		return res
	}, func() {}
}

// newGRPC returns a client for one probe. It ignores proxy variables and service configs. gRPC flattens dial errors to
// text, so they are also stored in dialErr.
func newGRPC(
	ctx context.Context, def *catalog.CheckDefinition, policy *egress, address string, dialErr *atomic.Pointer[error],
) (*grpc.ClientConn, error) {
	creds := insecure.NewCredentials()
	if def.GRPCUseTLS {
		cfg, err := tlsConfig(def)
		if err != nil {
			return nil, err
		}
		creds = credentials.NewTLS(cfg)
	}
	return grpc.NewClient("passthrough:///"+address,
		grpc.WithTransportCredentials(creds),
		grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) {
			conn, err := dial(ctx, def, policy, address, false)
			if err != nil {
				dialErr.Store(&err)
			}
			return conn, err
		}),
		grpc.WithUserAgent("muster-probe"),
		grpc.WithDisableServiceConfig(), grpc.WithDisableRetry(), grpc.WithDisableHealthCheck(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(catalog.MaxCheckOutput)),
		grpc.WithMaxHeaderListSize(maxHeaderBytes),
		grpc.WithReadBufferSize(4<<10), grpc.WithWriteBufferSize(4<<10),
	)
}

// probeGRPC queries the health of a service. An empty name means the whole server.
func probeGRPC(ctx context.Context, conn *grpc.ClientConn, def *catalog.CheckDefinition, service string) Result {
	what := "gRPC " + def.GRPC
	request := &healthpb.HealthCheckRequest{Service: service}

	var header, trailer metadata.MD // empty unless the server replies
	resp, err := healthpb.NewHealthClient(conn).Check(ctx, request, grpc.Header(&header), grpc.Trailer(&trailer))
	if err != nil {
		s := grpcstatus.Convert(err)
		res := errorResult(ctx, what, fmt.Errorf("%v: %s", s.Code(), s.Message()))

		// A server's own error is a reply, as HTTP's 503 is. But only NOT_SERVING denies a role.
		replied := len(header)+len(trailer) > 0 && ctx.Err() == nil
		if replied && !catalog.IsTagCheck(def.ID) {
			res.Unanswered = false
		}
		return res
	}

	if resp.Status != healthpb.HealthCheckResponse_SERVING {
		return Result{Status: catalog.Critical, Output: what + ": " + resp.Status.String()}
	}
	return Result{Status: catalog.Passing, Output: what + ": SERVING"}
}
