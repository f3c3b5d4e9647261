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
	"os"
	"path/filepath"
	"strings"
	"time"

	"cryptoserve/api/localnode"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/finding"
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
	if config, err := parse(path); err == nil {
		e.disks(&config)
		e.node(ctx, &config)
	}
	if e.err == nil && e.wrong > 0 {
		return fmt.Errorf("%d of these need you", e.wrong)
	}
	return e.err
}

func (e *examination) clock() {
	switch synchronised, known := clockSynchronised(); {
	case !known:
	case synchronised:
		e.well("clock", "synchronised, "+now().UTC().Format(time.RFC3339))
	default:
		e.bad("clock", "nothing synchronises it; it says "+now().UTC().Format(time.RFC3339), runTimeSync)
	}
}

// firstDay is before anybody had this program.
var firstDay = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// clockPossible refuses to make a node by a clock that cannot be right, as that of a machine whose battery is empty: its certificates would have
// ended as soon as the clock is set.
func clockPossible(now time.Time) error {
	if now.Before(firstDay) {
		return fmt.Errorf("the clock of this machine says %s, which is long over: set it, then run the same command again", now.UTC().Format(time.RFC3339))
	}
	return nil
}

// runTimeSync is what to do about a clock that nothing synchronises.
const runTimeSync = "Install and start chrony, and name your company's time servers in its configuration: certificates, tokens and audit times depend on the clock."

func (e *examination) disks(c *Config) {
	for _, d := range []struct{ what, dir string }{{"disk of the data directory", c.DataDir}, {"disk of the audit log", c.auditDir()}} {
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
	id, err := readIdentity(c.DataDir, identityFile)
	if errors.Is(err, errUnprovisioned) {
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
	if ends := ca.NotAfter.UTC().Format(time.DateOnly); now().After(ca.NotAfter) {
		e.bad("certificate of the cluster CA", "it ended on "+ends, "Check the clock; if it is right, start the node, which renews the certificate.")
	} else {
		e.well("certificate of the cluster CA", "good until "+ends)
	}
	lock, err := lockDir(c.DataDir)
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
func askState(ctx context.Context, c *Config, id *identity, ca *x509.Certificate) (s wire.State, err error) {
	// The running node has written the file. It knows the address and the CA in use, which the configuration may not.
	var access wire.SetupAccess
	if raw, err := os.ReadFile(filepath.Join(c.DataDir, setupFile)); err != nil || json.Unmarshal(raw, &access) != nil {
		access = wire.SetupAccess{}
	}
	access.Address = cmp.Or(access.Address, localnode.Address(c.Listen))
	access.Certificate += certificatePEM(ca)
	for _, der := range id.APITrusted {
		if other, err := x509.ParseCertificate(der); err == nil {
			access.Certificate += certificatePEM(other)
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
