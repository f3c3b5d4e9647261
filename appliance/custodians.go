package appliance

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/custodian"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/userfile"
)

// custodiansTimeout bounds how long the keys may take to be wrapped and to reach the other nodes.
const custodiansTimeout = 5 * time.Minute

// ceremonyFile is what NewCustodians writes beside the shares.
const ceremonyFile = "ceremony.pem"

// NewCustodians makes a recovery key and writes its shares into a new directory, a file for each custodian to print, with the description of the
// ceremony for SetCustodians. It needs no node.
func NewCustodians(needed, shares int, dir string, out io.Writer) error {
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	if err := custodian.CheckNumbers(needed, shares); err != nil {
		return err
	}
	used, err := host.HasContent(dir)
	switch {
	case used:
		return fmt.Errorf("%s is not empty: the shares get a new directory, or an empty one", dir)
	case err == nil:
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("the shares get a new directory: %w", err)
	}
	c, list, err := custodian.New(needed, shares, host.Now())
	if err != nil {
		return err
	}
	for i := range list {
		if err := atomicfile.Replace(filepath.Join(dir, fmt.Sprintf("share-%d.txt", list[i].Number)), []byte(sharePaper(c, &list[i]))); err != nil {
			return err
		}
	}
	text, err := custodian.Encode(c)
	if err != nil {
		return err
	}
	if err := atomicfile.Replace(filepath.Join(dir, ceremonyFile), text); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "ceremony %s: %d shares in %s, any %d of which bring the keys back\n"+
		"print each for one custodian, then give %s to a node: cryptoserved custodians set --config FILE %[5]s\n",
		c.ID, c.Shares, dir, c.Needed, filepath.Join(dir, ceremonyFile))
	return err
}

// sharePaper is what a custodian keeps. Every line but those of the digits begins with a letter. Before a token has wrapped its keys, the master
// key is not known.
func sharePaper(c *directory.Custodians, s *custodian.Share) string {
	master := "Master key, as 'custodians set' said it: ________________"
	if c.Wrapped(1) != nil {
		master = "Master key " + masterText(c)
	}
	return fmt.Sprintf("CryptoServe recovery share %d of %d\nCeremony %s of %s; any %d shares of it bring the keys back\nRecovery key %s\n\n%s\n"+
		"%s\nCustodian: ________________\n",
		s.Number, c.Shares, c.ID, time.UnixMilli(c.MadeAt).UTC().Format(time.DateOnly), c.Needed, recoveryText(c), s.Digits(), master)
}

// SetCustodians has the token of a node, which must be stopped, wrap the keys of the cluster for the recovery key of a ceremony, in place of the
// one before. The change goes through the log of the cluster like any other.
func SetCustodians(ctx context.Context, cfg Config, file string, out io.Writer, log *slog.Logger) (err error) {
	c, err := readCeremony(file)
	if err != nil {
		return err
	}
	n := &node{cfg: cfg, log: log}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, custodiansTimeout)
	defer cancel()
	if n.awaitOthers(ctx); ctx.Err() != nil {
		return errors.New("most nodes of the cluster do not answer, so nothing can be changed: start them first")
	}
	if c, err = n.setCustodians(ctx, c); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "the keys of %s are wrapped for ceremony %s: %d of its %d shares bring them back\n"+
		"recovery key %s: it must be that on the shares\nmaster key %s: write it on every share\nbackups hold them from now on: start the node, then make one\n",
		n.identity.ClusterID, c.ID, c.Needed, c.Shares, recoveryText(c), masterText(c))
	return err
}

// setCustodians is the step of SetCustodians and of a first run.
func (n *node) setCustodians(ctx context.Context, c *directory.Custodians) (*directory.Custodians, error) {
	call := n.engine.ApplianceCall("custodians", "")
	call.Source = "local"
	return n.engine.SetCustodians(ctx, call, c)
}

// masterText is the check value of the first master key, as people compare it.
func masterText(c *directory.Custodians) string {
	if t := c.Wrapped(1); t != nil {
		return hex.EncodeToString(t.Check.Master)
	}
	return "unknown"
}

// recoveryText is the fingerprint of the recovery key, as people compare it: whoever could put another key into a ceremony could read the backups.
func recoveryText(c *directory.Custodians) string {
	return directory.FormatFingerprint(sha256.Sum256(c.PublicKey))
}

// readCeremony reads the description of a ceremony from its file, or from a backup.
func readCeremony(path string) (*directory.Custodians, error) {
	m, err := readManifest(path)
	if errors.Is(err, backup.ErrNotBackup) {
		text, err := host.ReadText(path, userfile.Config)
		if err != nil {
			return nil, err
		}
		return custodian.Decode(text)
	}
	if err != nil {
		return nil, err
	}
	return ceremonyOf(&m)
}

func readManifest(path string) (m backup.Manifest, err error) {
	f, err := os.Open(path) // #nosec G304 -- the operator's own file
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return backup.ReadManifest(f)
}

// ceremonyOf returns what a backup has for custodians.
func ceremonyOf(m *backup.Manifest) (*directory.Custodians, error) {
	i := slices.IndexFunc(m.Recovery, func(b backup.Blob) bool { return b.Name == fleet.RecoveryBlob })
	if i < 0 {
		return nil, fmt.Errorf("%s, of cluster %s, has no keys for custodians: it was made before 'cryptoserved custodians set'; use a later backup, "+
			"or a copy of a token", m.ID, m.Cluster)
	}
	return custodian.Parse(m.Recovery[i].Data)
}

// CheckShare reads one share from in and says whether it is right. File is the description of the ceremony or a backup; without it only the
// digits are checked.
func CheckShare(ctx context.Context, file string, in io.Reader, out io.Writer) error {
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	var c *directory.Custodians
	if file != "" {
		var err error
		if c, err = readCeremony(file); err != nil {
			return err
		}
	}
	s, err := readShare(ctx, in, out)
	if err != nil {
		return err
	}
	said := "no digit is wrong; name the ceremony's file or a backup to see whether it opens that"
	if c != nil {
		if err := custodian.Verify(c, s); err != nil {
			return err
		}
		said = "it is right; its recovery key, which must be that on the paper, is " + recoveryText(c)
	}
	_, err = fmt.Fprintf(out, "share %d of ceremony %s, which needs %d: %s\n", s.Number, s.Ceremony, s.Needed, said)
	return err
}
