package appliance

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"cryptoserve/api/localnode"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/finding"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/engine/audit"
)

// doctorWait bounds the question to the node.
const doctorWait = 10 * time.Second

// examination writes what it looks at, and counts what is wrong.
type examination struct {
	out   io.Writer
	wrong int
	err   error // of out
}

func (e *examination) line(format string, args ...any) {
	if e.err == nil {
		_, e.err = fmt.Fprintf(e.out, format+"\n", args...)
	}
}

func (e *examination) well(what, found string) { e.line("ok     %s: %s", what, found) }

func (e *examination) bad(what, found, next string) {
	e.wrong++
	e.line("WRONG  %s: %s", what, found)
	e.line("       next: %s", next)
}

// Examine looks at the machine of a node and at the node, whether it runs or not, and writes what is wrong with what to do. It changes
// nothing and does not log in to the token. The error tells that something is wrong.
func Examine(ctx context.Context, path string, out io.Writer) error {
	e := &examination{out: out}
	if err := Check(path); err != nil {
		e.bad("configuration", strings.ReplaceAll(err.Error(), "\n", "; "), "Correct the file, then run 'cryptoserved config check "+path+"'.")
	} else {
		e.well("configuration", path)
	}
	e.clock()
	if cfg, err := config.Parse(path); err == nil {
		e.disks(&cfg)
		e.node(ctx, &cfg)
	}
	if e.err == nil && e.wrong > 0 {
		return fmt.Errorf("%d of these need you", e.wrong)
	}
	return e.err
}

func (e *examination) clock() {
	switch synchronized, known := host.ClockSynchronized(); {
	case !known:
	case synchronized:
		e.well("clock", "synchronised, "+host.Now().UTC().Format(time.RFC3339))
	default:
		e.bad("clock", "nothing synchronises it; it says "+host.Now().UTC().Format(time.RFC3339), host.TimeSyncAdvice)
	}
}

func (e *examination) disks(c *Config) {
	for _, d := range []struct{ what, dir string }{{"disk of the data directory", c.DataDir}, {"disk of the audit log", c.AuditDir()}} {
		free, size, err := audit.Space(d.dir)
		switch {
		case err != nil:
			e.bad(d.what, err.Error(), "Check that "+d.dir+" is there and its disk mounted.")
		case len(finding.OfDisk(uint64(max(free, 0)))) > 0:
			e.bad(d.what, fmt.Sprintf("%d MiB free", free>>20), "Free space on it, or give it more.")
		default:
			e.well(d.what, fmt.Sprintf("%d of %d GiB free", free>>30, size>>30))
		}
	}
}

// node says whether there is a node and whether it runs, and has one that runs tell how it is.
func (e *examination) node(ctx context.Context, c *Config) {
	id, err := c.Dir().ReadIdentity()
	if errors.Is(err, datadir.ErrUnprovisioned) {
		e.bad("node", err.Error(), "Start it, then run 'cryptoserve init', or 'cryptoserve join CODE' to join an existing cluster.")
		return
	} else if err != nil {
		e.bad("node", err.Error(), "Look at the file and who may read it.")
		return
	}
	ca, err := x509.ParseCertificate(id.CACertificate)
	if err != nil {
		e.bad("certificate of the cluster CA", "this node has not kept it", "Start the node once; it keeps it then.")
		return
	}
	if ends := ca.NotAfter.UTC().Format(time.DateOnly); host.Now().After(ca.NotAfter) {
		e.bad("certificate of the cluster CA", "it ended on "+ends, "Check the clock; if it is right, start the node, which renews the certificate.")
	} else {
		e.well("certificate of the cluster CA", "good until "+ends)
	}
	lock, err := c.Dir().Lock()
	if err == nil {
		_ = lock.Close()
		e.bad("node", id.NodeID+" does not run", "Start it, and read its log if it ends again. 'cryptoserved hsm probe' tries its token.")
		return
	}
	state, err := askState(ctx, c, id, ca)
	if err != nil {
		e.bad("node", "it runs and does not answer: "+err.Error(), "Read its log. A node that starts waits for its token and for the other nodes.")
		return
	}
	e.well("node", id.NodeID+" runs, version "+state.Version)
	if state.Version != Version {
		e.bad("version", "this program is "+Version, "Restart the node when the cluster can do without it, so that it runs what is installed.")
	}
	for _, r := range state.Reasons {
		if r.Urgency == string(finding.Notice) {
			e.line("notice %s: %s", r.Code, r.Detail)
			e.line("       next: %s", r.NextStep)
			continue
		}
		e.bad(r.Code, r.Detail, r.NextStep)
	}
	e.line("\n%s", state.Summary)
}

// askState asks the node of this machine how it is.
func askState(ctx context.Context, c *Config, id *datadir.Identity, ca *x509.Certificate) (s wire.State, err error) {
	// The running node has written the file. It knows the address and the CA in use, which the configuration may not.
	access := c.Dir().ReadAccess()
	access.Address = cmp.Or(access.Address, localnode.Address(c.Listen))
	access.Certificate += pki.EncodePEM(ca)
	for _, der := range id.APITrusted {
		if other, err := x509.ParseCertificate(der); err == nil {
			access.Certificate += pki.EncodePEM(other)
		}
	}
	client := &http.Client{Timeout: doctorWait, Transport: localnode.Transport(&access)}
	defer client.CloseIdleConnections()
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://localhost/health/state", http.NoBody)
	if err != nil {
		return s, err
	}
	answer, err := client.Do(q)
	if err != nil {
		return s, err
	}
	defer func() { _ = answer.Body.Close() }() // only read from
	return s, json.NewDecoder(io.LimitReader(answer.Body, 1<<20)).Decode(&s)
}
