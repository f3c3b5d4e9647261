package appliance

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/usecase"
)

// makeNode makes token, keys and cluster of the first node, whose identity is new, and has populate make what is in the cluster. What it leaves
// when it is cut off has protected nothing yet: see clearUnfinished.
func (n *node) makeNode(ctx context.Context, populate func(context.Context) error) error {
	for _, step := range []struct {
		name string
		do   func(context.Context) error
	}{
		{"audit log", func(context.Context) error { return n.openAudit() }},
		{"token", n.firstToken},
		{"cluster CA", n.makeAuthority},
		{"cluster port", func(context.Context) error { return n.openNetwork() }},
		{"replicated state", n.openCluster},
		{"cluster", n.makeCluster},
		{"contents", populate},
		{"certificates", func(context.Context) error { return n.openCertificates() }},
	} {
		n.log.Info("first run", "step", step.name)
		if err := step.do(ctx); err != nil {
			return err
		}
	}
	return nil
}

// makeCluster opens the engine and makes the record of the cluster.
func (n *node) makeCluster(ctx context.Context) error {
	n.identity.MasterKCV = hex.EncodeToString(n.token.MasterKCV())
	n.awaitOthers(ctx)
	if err := n.openEngine(); err != nil {
		return err
	}
	credential, err := n.makeForceNew()
	if err != nil {
		return err
	}
	cluster := directory.Cluster{
		ID: n.identity.ClusterID, MasterKCV: n.token.MasterKCV(), CACertificate: n.identity.CACertificate, CAKey: n.identity.CAKey,
		CommandVersion: command.Newest(), Credential: credential, TwoPeople: true, InheritedKeys: n.identity.TokenAdopted,
	}
	if !n.dev {
		cluster.Backups = n.config.defaultSchedule()
	}
	if err := n.engine.CreateCluster(ctx, n.engine.ApplianceCall("first-run", ""), cluster); err != nil {
		return err
	}
	if n.network == nil {
		return nil
	}
	return n.engine.AnnounceMember(ctx, n.engine.ApplianceCall("first-run", ""), n.self())
}

// makeAuthority makes the cluster CA.
func (n *node) makeAuthority(ctx context.Context) error {
	signer, stored, err := n.newAuthorityKey(ctx)
	if err != nil {
		return fmt.Errorf("key of the cluster CA: %w", err)
	}
	certificate, err := newAuthority(n.identity.ClusterID, signer, time.Now())
	if err != nil {
		return fmt.Errorf("certificate of the cluster CA: %w", err)
	}
	n.identity.CACertificate, n.identity.CAKey = certificate, stored
	return n.useAuthority(certificate, stored)
}

// finish removes the mark of an unfinished first run, which must not be there when the identity is lost some day.
func (n *node) finish() error {
	err := os.Remove(filepath.Join(n.config.DataDir, unfinishedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, atomicfile.SyncDir(n.config.DataDir))
}

// unfinished returns the identity of a first run that was cut off, nil for none.
func (n *node) unfinished() (*identity, error) {
	id, err := readIdentity(n.config.DataDir, unfinishedFile)
	switch {
	case errors.Is(err, errUnprovisioned):
		return nil, nil //nolint:nilnil // none was cut off
	case err != nil:
		return nil, err
	case id.MasterKCV != "":
		return nil, fmt.Errorf("%s belongs to a node that was finished: rename it to %s", filepath.Join(n.config.DataDir, unfinishedFile), identityFile)
	}
	return id, nil
}

// clearUnfinished removes what a first run that was cut off had made: its records and the files of its token.
func (n *node) clearUnfinished(made []string) error {
	n.log.Warn("what was begun here was cut off; it starts over")
	for _, path := range append([]string{n.raftDir()}, made...) {
		if err := removeCreated(path); err != nil {
			return err
		}
	}
	return nil
}

// checkNoLog refuses a directory that holds the records of a node without its identity: they may be somebody's only ones.
func (n *node) checkNoLog() error {
	there, err := holds(n.raftDir())
	if err != nil || !there {
		return err
	}
	return n.orphan(n.raftDir())
}

// orphan refuses a directory that has part of a node but not its identity.
func (n *node) orphan(part string) error {
	return fmt.Errorf("%s is there but %s is not: put %s back from a backup, or choose an empty data directory",
		part, filepath.Join(n.config.DataDir, identityFile), identityFile)
}

// checkEmpty refuses a directory that holds parts of a node but not its identity: they may be somebody's only keys. A token that is to
// be adopted must be there, with its PIN file. More are further parts.
func (n *node) checkEmpty(more ...string) error {
	token := []string{n.config.HSM.SoftHSMDir, n.config.HSM.PINFile}
	if n.config.HSM.ownToken() {
		token = nil
	}
	parts := append([]string{n.raftDir(), n.config.auditDir()}, more...)
	if !n.adopt {
		parts = append(token, parts...)
		token = nil
	}
	for _, p := range token {
		there, err := exists(p)
		if err != nil {
			return err
		}
		if !there {
			return fmt.Errorf("there is no token to adopt: %s is missing. Put the folder of the token and the file with its PIN there", p)
		}
	}
	for _, p := range parts {
		there, err := holds(p)
		if err != nil {
			return err
		}
		if there {
			return n.orphan(p)
		}
	}
	return nil
}

// firstTenant is the name of the tenant that a new cluster has.
const firstTenant = "default"

// firstRoles are those of the first users, who manage the appliance.
func firstRoles() []directory.Role {
	return []directory.Role{directory.Owner, directory.Operator, directory.Auditor}
}

// makeFirstTenant makes the first tenant with its contexts. It returns what begins a call for it.
func (n *node) makeFirstTenant(ctx context.Context, contexts []engine.ContextSpec) (func() *usecase.Call, error) {
	tenant, err := n.engine.CreateInitialTenant(ctx, n.engine.ApplianceCall("first-run", ""), firstTenant)
	if err != nil {
		return nil, err
	}
	call := func() *usecase.Call { return n.engine.ApplianceCall("first-run", tenant.ID) }
	for _, spec := range contexts {
		if _, err := n.engine.CreateContext(ctx, call(), spec); err != nil {
			return nil, err
		}
	}
	return call, nil
}
