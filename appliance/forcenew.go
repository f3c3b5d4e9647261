package appliance

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/cluster"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/secret"
)

// ForceNew turns a stopped node into a single-node cluster after a permanent quorum loss. It requires the credential
// that was written when the cluster was created, and fails if a majority of the members is reachable.
func ForceNew(ctx context.Context, cfg Config, credentialFile string, out io.Writer, log *slog.Logger) (err error) {
	if err := cfg.Validate(); err != nil {
		return err
	}
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	credential, err := host.ReadSecret(credentialFile, "credential")
	if err != nil {
		return err
	}
	defer credential.Destroy()
	n := &node{cfg: cfg, log: log}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.lock(); err != nil {
		return err
	}
	if n.identity, err = cfg.Dir().ReadIdentity(); err != nil {
		return err
	}
	if err := n.openAudit(); err != nil {
		return err
	}
	if err := n.openKeys(ctx, secret.Bytes{}); err != nil {
		return err
	}
	if err := n.openAuthority(); err != nil {
		return err
	}
	n.peers = n.newPeers()
	key, err := n.storageKey(ctx, 1)
	if err != nil {
		return err
	}
	defer key.Destroy()
	if err := n.deriveStorageKeys(ctx); err != nil {
		return err
	}
	recovered, err := n.auditForceNew(func(begin func() error) (*cluster.Recovered, error) {
		return cluster.RecoverIf(cluster.Config{
			Dir: n.cfg.Dir().RaftDir(), Outside: cfg.DataDir, NodeID: n.identity.NodeID,
			ClusterID: n.identity.ClusterID, StorageKey: key, Covers: n.storageKeys, Log: log.With("part", "cluster"),
		}, func(view *cluster.View) error {
			if err := n.checkForceNew(ctx, view, credential); err != nil {
				return err
			}
			if err := n.peers.SavePreviousCluster(view); err != nil {
				return err
			}
			return begin()
		})
	})
	if err != nil {
		return errors.Join(err, n.hsmOps.ForgetGenerations())
	}
	_, err = fmt.Fprintf(out, "forced a new single-node cluster at Raft index %d; removed: %s\nWrites that had "+
		"not reached this node are lost. Destroy the data directories of the removed nodes before they start again.\n",
		recovered.Index, strings.Join(recovered.Removed, ", "))
	return err
}

// auditForceNew runs the "force" function and writes two audit records. The first is written when that function calls
// its "begin" callback, before anything has changed. The second records the outcome.
func (n *node) auditForceNew(force func(begin func() error) (*cluster.Recovered, error)) (*cluster.Recovered, error) {
	start := time.Now()
	record := func(result audit.Result, code string) error {
		_, err := n.audit.Append(&audit.Record{
			Action: string(rbac.ForceNewCluster), Resource: n.identity.NodeID, Kind: rbac.KindAppliance.String(),
			Source: "local", Result: result, Code: code, Latency: time.Since(start), Administrative: true,
		})
		if err != nil {
			return fmt.Errorf("operation rejected because its audit record cannot be written: %w", err)
		}
		return nil
	}
	begun := false
	recovered, err := force(func() error {
		err := record(audit.Started, "")
		begun = err == nil
		return err
	})
	switch {
	case err == nil:
		return recovered, record(audit.Success, "")
	case begun:
		return nil, errors.Join(err, record(audit.Failed, fault.Internal.Code()))
	default:
		return nil, errors.Join(err, record(audit.Denied, fault.Forbidden.Code()))
	}
}

// checkForceNew verifies the force-new credential. It also returns an error if a majority of the members is reachable.
func (n *node) checkForceNew(ctx context.Context, view *cluster.View, credential secret.Bytes) error {
	record := view.Cluster()
	sum := sha256.Sum256(credential.Reveal())
	if record == nil || len(record.Credential) == 0 || subtle.ConstantTimeCompare(sum[:], record.Credential) != 1 {
		return errors.New("the force-new credential does not belong to this cluster")
	}
	if alive, members := n.peers.CountReachable(ctx, view); alive >= members/2+1 {
		return fmt.Errorf("%d of %d nodes, including this one, are available: the cluster still has a quorum; "+
			"start this node normally",
			alive, members)
	}
	return nil
}
