package offline

import (
	"context"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/ceremony"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/hsmops"
	"cryptoserve/engine/custodian"
)

// Recover imports a cluster's keys from a backup into a new HSM, using custodian shares from the input reader. The
// recovery key and the cluster's keys pass through this process's memory, so the host must be offline and must not
// contain a node. Recover is idempotent. Run Restore afterward to rebuild the site.
func Recover(
	ctx context.Context, cfg config.Config, from string, in io.Reader, out io.Writer, log *slog.Logger,
) (err error) {
	if _, err := cfg.PrepareRecovery(); err != nil {
		return err
	}
	m, err := ceremony.ReadManifest(from)
	if err != nil {
		return fmt.Errorf("%w; specify a backup file", err)
	}
	id := &datadir.Identity{}
	if m.Commands >= 4 { // tag the keys with the cluster ID only from protocol version 4; older releases reject tags
		id.ClusterID = m.Cluster
	}
	c, err := ceremony.FromManifest(&m)
	if err != nil {
		return err
	}
	if c.Wrapped(1) == nil {
		return errors.New("the backup contains no keys wrapped for custodians; use another backup")
	}
	if err := cfg.Dir().Create(); err != nil {
		return err
	}
	lock, err := cfg.Dir().Lock()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if _, err := cfg.Dir().ReadIdentity(); !errors.Is(err, datadir.ErrUnprovisioned) {
		return errors.Join(err,
			fmt.Errorf("%s contains a node, and the recovery key must never be exposed on a node's host; use "+
				"another host", cfg.DataDir))
	}
	_, err = fmt.Fprintf(out, "%s of %s\nceremony %s, master key %s\nrecovery key %s\nverify that the ceremony, "+
		"master key and recovery key match the shares before you enter any share\n",
		m.ID, m.Cluster, c.ID, ceremony.MasterCheckValue(c), ceremony.RecoveryFingerprint(c))
	if err != nil {
		return err
	}
	recoveryKey := sync.OnceValues(func() (*rsa.PrivateKey, error) { // only needed if the HSM lacks a key
		shares, err := ceremony.ReadShares(ctx, c, in, out)
		if err != nil {
			return nil, err
		}
		return custodian.Open(c, shares)
	})
	device := hsmops.New(hsmops.Config{HSM: cfg.HSM, Dir: cfg.Dir(), Identity: id, Log: log})
	defer func() { err = errors.Join(err, device.Close()) }()
	if err := device.OpenForRecovery(ctx, recoveryKey); err != nil {
		return err
	}
	if err := device.RecoverKeys(ctx, c, recoveryKey); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out,
		"recovered the keys of %s into the HSM\nnext, restore the site: cryptoserved restore --config FILE %s\n", m.Cluster, from)
	return err
}
