package main

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"google.golang.org/grpc"
	kmsapi "k8s.io/kms/apis/v2"
)

const (
	maxRequestBytes  = 64 << 10
	handshakeTimeout = 5 * time.Second
	// maxRequestTime limits a request, and thus the time to drain requests at shutdown.
	maxRequestTime = 30 * time.Second
)

// serve serves the plugin until ctx is canceled, and then completes the running requests. It closes the listener.
func serve(ctx context.Context, listener net.Listener, p *plugin) error {
	server := grpc.NewServer(
		grpc.MaxRecvMsgSize(maxRequestBytes), grpc.ConnectionTimeout(handshakeTimeout), grpc.UnaryInterceptor(limitTime),
	)
	kmsapi.RegisterKeyManagementServiceServer(server, p)
	if _, err := daemon.SdNotify(false, daemon.SdNotifyReady); err != nil {
		p.log.Warn("failed to notify systemd", "error", err)
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err := <-failed:
		server.Stop()
		return err
	case <-ctx.Done():
	}
	force := time.AfterFunc(maxRequestTime, server.Stop) // a client may never finish sending its request
	defer force.Stop()
	server.GracefulStop()
	if err := <-failed; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	p.log.Info("stopped")
	return nil
}

// limitTime ends a request shortly before the caller's deadline, so that the caller receives the cause of a failure.
func limitTime(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	limit := maxRequestTime
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		limit = min(limit, left-left/20)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return handler(ctx, req)
}
