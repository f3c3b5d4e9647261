package appliance

import (
	"context"
	"crypto/hmac"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/custodian"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

// Recover gives a new token the keys of a cluster that a backup has for its custodians, who type their shares into in. The recovery key and the
// keys are in the memory of this process meanwhile, so the machine must be off line and hold no node. Restore then brings the site back. It may
// be repeated.
func Recover(ctx context.Context, cfg Config, from string, in io.Reader, out io.Writer, log *slog.Logger) (err error) {
	n := &node{cfg: cfg, log: log, identity: &datadir.Identity{}}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.prepareRecovery(); err != nil {
		return err
	}
	m, err := readManifest(from)
	if err != nil {
		return fmt.Errorf("%w; name the file of a backup", err)
	}
	if m.Commands >= 4 { // tag the recovered keys; earlier releases reject tagged objects
		n.identity.ClusterID = m.Cluster
	}
	c, err := ceremonyOf(&m)
	if err != nil {
		return err
	}
	if c.Wrapped(1) == nil {
		return errors.New("the backup has no keys for the custodians: use another one")
	}
	if err := n.lock(); err != nil {
		return err
	}
	if _, err := cfg.Dir().ReadIdentity(); !errors.Is(err, datadir.ErrUnprovisioned) {
		return errors.Join(err, fmt.Errorf("%s holds a node, which must never see the recovery key: use another machine", cfg.DataDir))
	}
	_, err = fmt.Fprintf(out, "%s of %s\nceremony %s, master key %s\nrecovery key %s\ncompare all three with the shares before you type one\n",
		m.ID, m.Cluster, c.ID, masterText(c), recoveryText(c))
	if err != nil {
		return err
	}
	recoveryKey := sync.OnceValues(func() (*rsa.PrivateKey, error) { // only needed if the HSM lacks a key
		shares, err := readShares(ctx, c, in, out)
		if err != nil {
			return nil, err
		}
		return custodian.Open(c, shares)
	})
	if err := n.openNewToken(ctx, recoveryKey); err != nil {
		return err
	}
	if err := n.recoverKeys(ctx, c, recoveryKey); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "the token has the keys of %s\nbring the site back: cryptoserved restore --config FILE %s\n", m.Cluster, from)
	return err
}

// recoveryKeyFunc returns the recovery key, prompting for the shares on its first call.
type recoveryKeyFunc func() (*rsa.PrivateKey, error)

// openNewToken opens the HSM that receives the keys. A SoftHSM2 token is created only after the shares are verified.
func (n *node) openNewToken(ctx context.Context, recoveryKey recoveryKeyFunc) error {
	mark := n.cfg.Dir().Path("token.unfinished")
	cutOff, err := host.Exists(mark)
	if err != nil {
		return err
	}
	create, err := n.cfg.HSM.NeedsNewToken(cutOff)
	if err != nil {
		return err
	}
	if create {
		if err := n.cfg.HSM.CheckNewToken(); err != nil {
			return err
		}
		if _, err := recoveryKey(); err != nil {
			return err
		}
	}
	return n.openOrMakeToken(ctx, cutOff, func(making bool) error {
		if making {
			return atomicfile.Replace(mark, nil)
		}
		return os.Remove(mark)
	})
}

// recoverKeys brings the keys of every generation into the token, unless it has them.
func (n *node) recoverKeys(ctx context.Context, c *directory.Custodians, recoveryKey recoveryKeyFunc) error {
	first := c.Wrapped(1)
	rewrapped := func(wrapped *directory.KeyTransfer, prepare func(context.Context) (hsm.JoinKeys, error)) (t hsm.Transfer, err error) {
		if err := n.hsm.CanReceiveKeys(); err != nil {
			return t, fmt.Errorf("this HSM cannot import the keys; use one with a full profile: %w", err)
		}
		key, err := recoveryKey()
		if err != nil {
			return t, err
		}
		keys, err := prepare(ctx)
		if err != nil {
			return t, fmt.Errorf("the token cannot take the keys: %w", err)
		}
		t = transferOf(wrapped)
		return t.Rewrap(key, &keys)
	}
	there, err := n.hsm.Provisioned(ctx)
	if errors.Is(err, hsm.ErrNotProvisioned) { // the HSM of a node that joined with shared or preloaded keys
		there, err = true, n.hsm.AdoptKeys(ctx, hsm.KCVs(first.Check))
	}
	if err != nil {
		return fmt.Errorf("token: %w", err)
	}
	transfer := transferOf(first)
	if !there {
		if transfer, err = rewrapped(first, n.hsm.PrepareJoin); err != nil {
			return err
		}
	}
	if err := n.hsm.ReceiveKeys(ctx, transfer); err != nil { // which compares those that are there
		return fmt.Errorf("token: %w", err)
	}
	for i := range c.Keys {
		k := &c.Keys[i]
		if k.Generation == 1 {
			continue
		}
		proof, err := derive.CustodianProof(ctx, n.hsm, k.Generation, k.Transfer.Master, k.Transfer.WrapPrivate, k.Transfer.WrapSecret)
		if err != nil {
			return fmt.Errorf("token: %w", err)
		}
		if !hmac.Equal(proof, k.Proof) {
			return fmt.Errorf("the master key of generation %d in this backup was not put there by the cluster, so it was not taken: somebody changed the "+
				"backup; use another copy", k.Generation)
		}
		if _, there := n.hsm.Generations()[k.Generation]; there {
			continue
		}
		if transfer, err = rewrapped(&k.Transfer, n.hsm.PrepareGeneration); err != nil {
			return err
		}
		if err := n.hsm.ReceiveGeneration(ctx, k.Generation, transfer); err != nil {
			return fmt.Errorf("token: %w", err)
		}
	}
	return n.syncTokenFiles()
}

// transferOf is the keys of a record as the token takes them.
func transferOf(t *directory.KeyTransfer) hsm.Transfer {
	return hsm.Transfer{
		OAEPHash: algs.Name(t.OAEP), Master: t.Master, WrapPrivate: t.WrapPrivate, WrapSecret: t.WrapSecret, KeyCheckValues: hsm.KCVs(t.Check),
	}
}

// prepareRecovery validates the configuration for Recover and Restore and applies the defaults. It writes nothing.
func (n *node) prepareRecovery() (err error) {
	if err := n.cfg.Validate(); err != nil {
		return err
	}
	if owner := host.OwnerOf(n.cfg.DataDir); owner != 0 && os.Geteuid() == 0 {
		return fmt.Errorf("the service account could not read files that root creates in %s: "+
			"run this command as that account, 'runuser -u \"$(id -nu %d)\" -- COMMAND'", n.cfg.DataDir, owner)
	}
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	n.settings, err = n.cfg.ApplySetupDefaults("")
	return err
}
