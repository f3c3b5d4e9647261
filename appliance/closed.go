package appliance

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/term"

	"cryptoserve/api"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/console"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	// setupFile tells 'cryptoserve init' on this machine how to reach the node, and the setup code while there is one.
	setupFile = "setup.json"
	codeLife  = 24 * time.Hour // of a setup code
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
	certificate, err := temporaryCertificate(n.config.names())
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
	n.systemd().ready(why.state.State + ": run '" + why.next + "'")
	serving.Go(func() { n.systemd().watch(showing, func() {}) })
	select {
	case <-ctx.Done():
		n.systemd().stopping()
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
	access.Certificate = certificatePEM(certificate)
	access.Fingerprint = directory.FormatFingerprint(sha256.Sum256(certificate.Raw))
	access.State, access.PIN = why.state.State, why.unseal != nil && n.config.HSM.pinFile() != ""
	for {
		access.Code = codes.Renew()
		if err := writeSetup(&access, n.config.DataDir); err != nil {
			return err
		}
		shown := ""
		if why.setup != nil && isTerminal(out) { // many read a log
			shown = "setup code " + access.Code + "\n"
		}
		_, err := fmt.Fprintf(out, "%s %s\n%scertificate fingerprint %s\n"+
			"next: %s (on this machine, as root or the user of the node: the setup code is in %s)\n",
			why.state.State, access.Server, shown, access.Fingerprint, why.next, filepath.Join(n.config.DataDir, setupFile))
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

// isTerminal reports whether a person reads what is written, and not a log.
func isTerminal(out io.Writer) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) // #nosec G115 -- a descriptor
}

// showOpen records in setupFile how local commands reach the open node.
func (n *node) showOpen(access wire.SetupAccess) error {
	access.Certificate = string(n.certs.localPEM())
	return writeSetup(&access, n.config.DataDir)
}

func writeSetup(access *wire.SetupAccess, dir string) error {
	raw, err := json.MarshalIndent(access, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(dir, setupFile), append(raw, '\n'))
}

// endless is the end of a certificate that has none: RFC 5280 section 4.1.2.5.
var endless = time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC)

// temporaryCertificate returns a certificate for a node that has no CA yet. Its key stays in memory, and who trusts it knows it by its fingerprint.
// So it is good at any time: the clock of a new machine may be set while it waits.
func temporaryCertificate(names []string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	serial, err := newSerial()
	if err != nil {
		return nil, err
	}
	t := authorityTemplate(time.Time{})
	t.SerialNumber, t.Subject = serial, pkix.Name{Organization: []string{"CryptoServe"}, CommonName: "a node before its first run"}
	t.NotBefore, t.NotAfter = time.Unix(0, 0), endless
	t.KeyUsage |= x509.KeyUsageDigitalSignature
	t.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if host, err := os.Hostname(); err == nil {
		names = append(names[:len(names):len(names)], host)
	}
	t.DNSNames, t.IPAddresses = splitNames(names)
	der, err := x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, nil
}

func certificatePEM(c *x509.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
}

// told shows an error to those who have the setup code, and so this machine.
func told(err error, dir string) error {
	if fault.Of(err) != fault.Internal {
		return err
	}
	return fault.Wrap(fault.Conflict, "setup", advised(err, dir).Error(), err)
}
