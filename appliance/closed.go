package appliance

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"cryptoserve/api"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/console"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
)

const (
	codeLife = 24 * time.Hour // of a setup code
)

// closedState is why a node is closed, and what ends that.
type closedState struct {
	state     wire.State
	setup     api.Setup
	unseal    func(context.Context, *wire.UnsealRequest) error
	done      <-chan struct{}
	accepting *sync.WaitGroup // is done when whoever connects waits for the next server; nil if nobody asks
	next      string          // the command to run
}

// serveClosed answers for a node that has no keys, until that is over or ctx ends.
func (n *node) serveClosed(ctx context.Context, out io.Writer, why closedState) (err error) {
	certificate, err := pki.TemporaryCertificate(n.cfg.CertificateNames())
	if err != nil {
		return err
	}
	code := new(api.SetupCode)
	server, err := api.NewClosed(api.ClosedConfig{
		State: why.state, Code: code, Setup: why.setup, Unseal: why.unseal, Log: n.log.With("part", "setup"), Pages: why.pages(certificate.Leaf, n.log),
		TLS: api.TLSConfig(false, false, func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return certificate, nil }),
	})
	if err != nil {
		return err
	}
	door, err := n.openDoor(ctx)
	if err != nil {
		return fmt.Errorf("the API cannot listen: %w", err)
	}
	n.onClose(door)
	ended := make(chan error, len(door.listeners)+1)
	var serving sync.WaitGroup
	accepting := cmp.Or(why.accepting, new(sync.WaitGroup))
	for _, l := range door.lent() {
		accepting.Go(func() { ended <- server.Serve(l) })
	}
	showing, stop := context.WithCancel(ctx)
	serving.Go(func() { ended <- n.showCodes(showing, code, door.access(), certificate.Leaf, out, why) })
	defer n.serveClosedMachine(why.state)()
	n.systemd().Ready(why.state.State + ": run '" + why.next + "'")
	serving.Go(func() { n.systemd().RunWatchdog(showing, func() {}) })
	select {
	case <-ctx.Done():
		n.systemd().Stopping()
	case err = <-ended:
	case <-n.upgrades.ended.done():
		err = ErrUpgrade
	case <-why.done:
	}
	stop()
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	err = errors.Join(err, server.Shutdown(drain))
	accepting.Wait()
	serving.Wait()
	n.door = door
	return errors.Join(err, door.back())
}

// pages returns what makes the pages of a node that somebody may set up, nil for another one.
func (s *closedState) pages(certificate *x509.Certificate, log *slog.Logger) func(http.Handler) (http.Handler, error) {
	if s.setup == nil {
		return nil
	}
	return func(api http.Handler) (http.Handler, error) {
		return console.NewSetup(api, directory.FormatFingerprint(sha256.Sum256(certificate.Raw)), log.With("part", "console"))
	}
}

// showCodes makes setup codes until ctx ends, a new one each day.
func (n *node) showCodes(
	ctx context.Context, codes *api.SetupCode, access wire.SetupAccess, certificate *x509.Certificate, out io.Writer,
	why closedState,
) error {
	access.Certificate = pki.EncodePEM(certificate)
	access.Fingerprint = directory.FormatFingerprint(sha256.Sum256(certificate.Raw))
	access.State, access.PIN = why.state.State, why.unseal != nil && n.cfg.HSM.PINPath() != ""
	for {
		access.Code = codes.Renew()
		if err := n.cfg.Dir().WriteAccess(&access); err != nil {
			return err
		}
		shown := ""
		if why.setup != nil && host.IsTerminal(out) { // many read a log
			shown = "setup code " + access.Code + "\n"
		}
		_, err := fmt.Fprintf(out, "%s %s\n%scertificate fingerprint %s\n"+
			"next: %s (on this machine, as root or the user of the node: the setup code is in %s)\n",
			why.state.State, access.Server, shown, access.Fingerprint, why.next, n.cfg.Dir().Path(datadir.AccessFile))
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(codeLife):
		}
	}
}

// showOpen records in datadir.AccessFile how local commands reach the open node.
func (n *node) showOpen(access wire.SetupAccess) error {
	access.Certificate = string(n.pki.Server().TrustPEM())
	return n.cfg.Dir().WriteAccess(&access)
}

// told shows an error to those who have the setup code, and so this machine.
func told(err error, dir string) error {
	if fault.Of(err) != fault.Internal {
		return err
	}
	return fault.Wrap(fault.Conflict, "setup", host.WithAdvice(err, dir).Error(), err)
}
