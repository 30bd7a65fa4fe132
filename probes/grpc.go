package probes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	grpcstatus "google.golang.org/grpc/status"

	"muster/catalog"
)

// openGRPC prepares a check that asks a server for its health by gRPC's health protocol.
func openGRPC(def *catalog.CheckDefinition, g guard) (probe, func()) {
	address, service, _ := strings.Cut(def.GRPC, "/")
	return func(ctx context.Context, def *catalog.CheckDefinition) Result {
		var refused atomic.Pointer[refusal]
		conn, err := newGRPC(ctx, def, g, address, &refused)
		if err != nil {
			return failure(ctx, "gRPC "+def.GRPC, err)
		}
		defer conn.Close()
		res := probeGRPC(ctx, conn, def.GRPC, service)
		if err := refused.Load(); err != nil && res.Status == catalog.Critical {
			return failure(ctx, "gRPC "+def.GRPC, err)
		}
		return res
	}, func() {}
}

// newGRPC returns a client for the probe that ctx belongs to. It follows no
// proxies of the environment and no configuration the target may offer. As it
// makes text of errors, it notes one that is a refusal.
func newGRPC(ctx context.Context, def *catalog.CheckDefinition, g guard, address string, refused *atomic.Pointer[refusal]) (*grpc.ClientConn, error) {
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
			conn, err := dial(ctx, def, g, address, false)
			if why, ok := errors.AsType[*refusal](err); ok {
				refused.Store(why)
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

// probeGRPC asks for the health of one service, or with an empty name of the server as a whole.
func probeGRPC(ctx context.Context, conn *grpc.ClientConn, what, service string) Result {
	what = "gRPC " + what
	resp, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{Service: service})
	if err != nil {
		s := grpcstatus.Convert(err)
		return failure(ctx, what, fmt.Errorf("%v: %s", s.Code(), s.Message()))
	}
	if resp.Status != healthpb.HealthCheckResponse_SERVING {
		return Result{catalog.Critical, what + ": " + resp.Status.String()}
	}
	return Result{catalog.Passing, what + ": SERVING"}
}
