package appliance

import (
	"context"
	"fmt"
	"net"

	"cryptoserve/api"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/tlscheck"
)

// listenKMIP opens the sockets of the KMIP port, if it is enabled, and sets n.kmipAddress. Unlike the API port, it is
// closed while the node is unprovisioned, sealed or restarting, so that clients try their next server.
func (n *node) listenKMIP(ctx context.Context) ([]net.Listener, error) {
	if n.cfg.KMIP.Listen == "" {
		return nil, nil
	}
	listeners, err := host.Listen(ctx, n.cfg.KMIP.Listen)
	if err != nil {
		return nil, fmt.Errorf("kmip.listen: %w", err)
	}
	n.kmipAddress = n.cfg.BoundKMIPAddress(listeners)
	n.log.Info("serving KMIP", "address", listeners[0].Addr().String())
	return listeners, nil
}

// kmipConfig returns the settings of the KMIP port, or nil if it is disabled.
func (n *node) kmipConfig() *api.KMIPConfig {
	if n.cfg.KMIP.Listen == "" {
		return nil
	}
	settings := api.KMIPTLSConfig(n.pki.Server().GetKMIPCertificate)
	tlscheck.Watch(settings, n.rememberTLSClient)
	return &api.KMIPConfig{TLS: settings, Version: Version}
}

// closeListeners closes sockets that no server has taken over. Closing a socket again has no effect.
func closeListeners(listeners []net.Listener) {
	for _, l := range listeners {
		_ = l.Close()
	}
}
