package appliance

import (
	"context"
	"encoding/hex"
	"fmt"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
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
		{"cluster CA", func(ctx context.Context) error { return n.pki.CreateCA(ctx) }},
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
	n.identity.MasterKCV = hex.EncodeToString(n.hsm.MasterKCV())
	n.awaitOthers(ctx)
	if err := n.openEngine(); err != nil {
		return err
	}
	credential, err := n.cfg.Dir().NewForceNewCredential()
	if err != nil {
		return err
	}
	cluster := directory.Cluster{
		ID: n.identity.ClusterID, MasterKCV: n.hsm.MasterKCV(), CACertificate: n.identity.CACertificate, CAKey: n.identity.CAKey,
		CommandVersion: command.Newest(), Credential: credential, TwoPeople: true, InheritedKeys: n.identity.TokenAdopted,
	}
	if !n.dev {
		cluster.Backups = n.cfg.DefaultBackupSchedule()
	}
	if err := n.engine.CreateCluster(ctx, n.engine.ApplianceCall("first-run", ""), cluster); err != nil {
		return err
	}
	if n.network == nil {
		return nil
	}
	return n.engine.AnnounceMember(ctx, n.engine.ApplianceCall("first-run", ""), n.self())
}

// clearUnfinished removes what a first run that was cut off had made: its records and the files of its token.
func (n *node) clearUnfinished(made []string) error {
	n.log.Warn("what was begun here was cut off; it starts over")
	for _, path := range append([]string{n.cfg.Dir().RaftDir()}, made...) {
		if err := host.RemoveCreated(path); err != nil {
			return err
		}
	}
	return nil
}

// checkEmpty refuses a directory that holds parts of a node but not its identity: they may be somebody's only keys. A token that is to
// be adopted must be there, with its PIN file. More are further parts.
func (n *node) checkEmpty(more ...string) error {
	token := []string{n.cfg.HSM.SoftHSMDir, n.cfg.HSM.PINFile}
	if n.cfg.HSM.External() {
		token = nil
	}
	parts := append([]string{n.cfg.Dir().RaftDir(), n.cfg.AuditDir()}, more...)
	if !n.adopt {
		parts = append(token, parts...)
		token = nil
	}
	for _, p := range token {
		there, err := host.Exists(p)
		if err != nil {
			return err
		}
		if !there {
			return fmt.Errorf("there is no token to adopt: %s is missing. Put the folder of the token and the file with its PIN there", p)
		}
	}
	for _, p := range parts {
		there, err := host.HasContent(p)
		if err != nil {
			return err
		}
		if there {
			return n.cfg.Dir().OrphanError(p)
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
