package appliance

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"cryptoserve/api/auth"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/iam"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/hsm"
)

// DevConfig says how to run the embedded default.
type DevConfig struct {
	Dir    string // holds everything; made when missing
	Listen string
	Audit  string // durability: strict or relaxed; empty means as the config file says, strict in a new one
	// Cluster is the address of the cluster port, host:port; empty is a cluster of one, or as the config file says.
	// Name is what people call the node.
	Cluster string
	Name    string
	// Join is an invitation code: the first start joins that cluster instead of making one.
	Join string
	// AdoptToken has the first start make its cluster with the keys of the token in Dir, which is there already,
	// instead of a token with new keys. Neither the token nor its PIN files are ever written or removed.
	AdoptToken bool
	// Config is a file whose settings the first start begins with. When it names a token of somebody's own in its
	// section hsm, the keys are made there and no SoftHSM2 token is.
	Config string
}

// devContexts returns the contexts of a new dev cluster: all defaults. What the first steps of a developer use encrypts
// with AES-256-GCM, also streams, whatever its layers resolve to: user-pii would be a hybrid, which streams cannot use,
// and general AES-128-GCM.
func devContexts() []engine.ContextSpec {
	list := engine.DefaultContexts()
	for i := range list {
		switch c := &list[i]; c.Name {
		case "default", "general":
			c.Algorithm, c.Enforcement = algs.AES256GCM, directory.EnforceNone
		case "user-pii", "payment-data":
			c.Algorithm = algs.AES256GCM
		}
	}
	return list
}

// What a new dev cluster has in its first tenant.
const (
	devApplication = "demo"
	devUser        = "owner"
	devSession     = 7 * 24 * time.Hour
	devSegment     = 16 << 20
)

// Dev runs one node with a SoftHSM2 token in a directory of its own. The first start provisions it and writes
// config.yaml; later ones read that. Every start writes ca.pem, app.token, app.refresh and owner.token, then the line
// "ready https://ADDR".
func Dev(ctx context.Context, d DevConfig, out io.Writer, log *slog.Logger) (err error) {
	host.TuneGC()
	if err := host.ForbidCoreDumps(); err != nil {
		return err
	}
	cfg, err := d.initialConfig()
	if err != nil {
		return err
	}
	if d.AdoptToken && d.Join != "" {
		return errors.New("a node that joins gets the keys of its cluster: give an invitation or adopt a token, not both")
	}
	n := &node{cfg: cfg, log: log, adoptHSM: d.AdoptToken, dev: true}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.lock(); err != nil {
		return err
	}
	if err := n.selfTest(); err != nil {
		return err
	}
	n.identity, err = cfg.Dir().ReadIdentity()
	switch {
	case errors.Is(err, datadir.ErrUnprovisioned) && d.Join != "":
		err = n.joinDev(ctx, d.Join, out)
	case errors.Is(err, datadir.ErrUnprovisioned):
		err = n.provisionDev(ctx)
	case err == nil:
		if err = n.cfg.Dir().RemoveUnfinished(); err != nil {
			break
		}
		if n.cfg, err = d.load(cfg); err == nil {
			var open bool
			if open, err = n.openUnsealed(ctx, out); err == nil && !open {
				return nil
			}
		}
	}
	if err != nil {
		return err
	}
	return n.serve(ctx, func(address string) error {
		if err := n.writeDevCredentials(ctx); err != nil {
			return err
		}
		return printReady(out, address)
	})
}

// load reads the config file of a directory that has been provisioned. The address, and the durability if one was
// given, are of this run only: the file stays as it is. Where somebody removed it, a new one is written.
func (d DevConfig) load(fresh Config) (Config, error) {
	path := fresh.Dir().Path(datadir.ConfigFile)
	c, err := Load(path)
	if errors.Is(err, fs.ErrNotExist) {
		fresh.Audit.Searchable, fresh.Audit.Keep = 0, 0 // the lost file may have kept everything
		return fresh, fresh.Write(path)
	}
	if err != nil {
		return c, err
	}
	here, err := os.Stat(fresh.DataDir)
	if err != nil {
		return c, err
	}
	if there, err := os.Stat(c.DataDir); err != nil || !os.SameFile(here, there) {
		return c, fmt.Errorf("%s is for another directory, data_dir: %s: correct the paths in it, or remove it and get a new one", path, c.DataDir)
	}
	c.Listen = cmp.Or(d.Listen, c.Listen)
	if d.Audit != "" {
		c.Audit.Durability = d.Audit
	}
	if d.Cluster != "" {
		c.Cluster.Listen = d.Cluster
	}
	return c, c.Validate()
}

// initialConfig returns what a first run writes into the config file.
func (d DevConfig) initialConfig() (Config, error) {
	c := Default()
	dir, err := filepath.Abs(d.Dir)
	if err != nil {
		return c, err
	}
	var written map[string]any // tells a retention of zero from none
	if d.Config != "" {
		if c, err = config.Parse(d.Config); err != nil {
			return c, err
		}
		if written, err = c.FileSettings(); err != nil {
			return c, err
		}
	}
	c.DataDir = dir
	c.Listen = cmp.Or(d.Listen, c.Listen)
	if c.HSM.PINFile == "" {
		c.HSM.SoftHSMDir = filepath.Join(dir, "token")
		c.HSM.PINFile = filepath.Join(dir, "token.pin")
		c.HSM.SOPINFile = config.DefaultSOPINFile(c.HSM.PINFile)
		c.Keys.DestroyMinimum = cmp.Or(c.Keys.DestroyMinimum, new(time.Duration)) // none
	}
	c.Cluster.Listen, c.Cluster.Name = cmp.Or(d.Cluster, c.Cluster.Listen), cmp.Or(d.Name, c.Cluster.Name)
	if len(c.Backup.Targets) == 0 {
		c.Backup = devBackups(dir)
	}
	c.Audit.SegmentBytes = cmp.Or(c.Audit.SegmentBytes, devSegment)
	if !config.SetsAuditRetention(written) {
		c.Audit.Searchable, c.Audit.Keep = config.DefaultSearchable, config.DefaultKeep
	}
	if d.Audit != "" {
		c.Audit.Durability = d.Audit
	}
	return c, c.Validate()
}

// provisionDev makes token, keys, cluster, contexts, application and owner. Until the last step the directory holds
// node.json.unfinished in place of node.json: a first run that was cut off has protected nothing yet, so the next one
// starts over.
func (n *node) provisionDev(ctx context.Context) error {
	n.dev = true
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	dir := n.cfg.Dir()
	id, err := n.cfg.Dir().InterruptedSetup()
	switch {
	case err != nil:
		return err
	case id == nil:
		created := []string{dir.Path(datadir.ConfigFile)}
		if !n.adoptHSM {
			created = append(n.cfg.HSM.CreatedFiles(), created...)
		}
		if err := n.checkEmpty(created...); err != nil {
			return err
		}
		id = datadir.NewIdentity()
		id.TokenAdopted = n.adoptHSM
		if err := dir.WriteUnfinished(id); err != nil {
			return err
		}
	case n.adoptHSM && !id.TokenAdopted:
		return fmt.Errorf("%s is of a first run that made a token of its own: adopt the token in an empty directory",
			dir.Path(datadir.UnfinishedFile))
	default:
		made := n.cfg.HSM.CreatedFiles()
		if id.TokenAdopted { // it was there before
			made = nil
		}
		if err := n.clearUnfinished(made); err != nil {
			return err
		}
	}
	n.identity = id
	if err := n.provision(ctx, n.populateDev); err != nil {
		return err
	}
	if err := n.openSignIn(ctx); err != nil {
		return err
	}
	if err := n.cfg.Write(dir.Path(datadir.ConfigFile)); err != nil {
		return err
	}
	if err := dir.WriteIdentity(id); err != nil {
		return err
	}
	return n.cfg.Dir().RemoveUnfinished()
}

// populateDev makes what a dev cluster has in it.
func (n *node) populateDev(ctx context.Context) error {
	contexts := devContexts()
	call, err := n.createInitialTenant(ctx, contexts)
	if err != nil {
		return err
	}
	var grants []directory.Grant
	for i := range contexts {
		grants = append(grants, directory.Grant{Context: contexts[i].Name, Encrypt: true, Decrypt: true})
	}
	app := iam.ApplicationSpec{Name: devApplication, Team: "default", Environment: "development", Grants: grants}
	if _, err := n.engine.CreateApplication(ctx, call(), app); err != nil {
		return err
	}
	_, err = n.engine.CreateUser(ctx, call(), iam.UserSpec{Name: devUser, Roles: initialRoles()})
	return err
}

// writeDevCredentials writes the files that a developer works with: the CA, tokens of the application, a session of the
// owner.
func (n *node) writeDevCredentials(ctx context.Context) error {
	view := n.cluster.View()
	tenants := view.Tenants()
	i := slices.IndexFunc(tenants, func(t *directory.Tenant) bool { return t.Name == initialTenant })
	if i < 0 {
		return errors.New("there is no tenant named " + initialTenant)
	}
	tenant := view.Tenant(tenants[i].ID)
	a := slices.IndexFunc(tenant.Applications(),
		func(a *directory.Application) bool { return a.Name == devApplication })
	u := slices.IndexFunc(tenant.Users(), func(u *directory.User) bool { return u.Name == devUser })
	if a < 0 || u < 0 {
		return errors.New("the application " + devApplication + " or the user " + devUser + " is gone")
	}
	app, owner := tenant.Applications()[a], tenant.Users()[u]
	call := n.engine.ApplianceCall("dev-start", tenants[i].ID)

	files := map[string][]byte{"ca.pem": n.pki.Server().CAPEM()}
	switch access, _, err := n.issuer.IssueAccess(ctx, app); {
	case errors.Is(err, hsm.ErrNoGeneration): // the owner needs a running node to restore or abandon that generation
		n.log.Warn("app.token was not renewed: the application's key is under a missing master key", "error", err)
	case err != nil:
		return fmt.Errorf("access token: %w", err)
	default:
		refresh, _, err := n.issuer.StartRefresh(ctx, call, app)
		if err != nil {
			return fmt.Errorf("refresh token: %w", err)
		}
		files["app.token"], files["app.refresh"] = []byte(access), []byte(refresh)
	}
	session, hash := auth.NewSessionToken()
	now := time.Now()
	err := n.engine.StartSession(ctx, call, directory.Session{
		Hash: hash, User: owner.ID, Tenant: owner.Tenant, CreatedAt: now.UnixMilli(),
		ExpiresAt: now.Add(devSession).UnixMilli(),
	})
	if err != nil {
		return fmt.Errorf("session of the owner: %w", err)
	}
	files["owner.token"] = []byte(session)
	for name, data := range files {
		if err := atomicfile.Replace(n.cfg.Dir().Path(name), append(bytes.TrimSpace(data), '\n')); err != nil {
			return err
		}
	}
	return nil
}

// devBackups is the place of a development node: a directory in its own.
func devBackups(dir string) BackupConfig {
	return BackupConfig{Targets: []BackupTargetConfig{{Name: "local", Directory: filepath.Join(dir, "backups")}}}
}
