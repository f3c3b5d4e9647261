package hsmops

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/cluster"
	"cryptoserve/engine/sensitive"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// closeTimeout bounds how long Close waits for the HSM.
const closeTimeout = 30 * time.Second

// Config configures a Manager.
type Config struct {
	HSM config.HSMConfig
	Dir datadir.Dir
	// Identity is the node's identity. It may be empty for commands that run without a node. Provision records its
	// progress in it.
	Identity *datadir.Identity
	// Cluster returns the replicated state, or nil until the state is open. The field itself may be nil if the state is
	// never opened.
	Cluster func() *cluster.Node
	Log     *slog.Logger
}

// Manager owns the connection to a node's HSM. Open, OpenOrCreate or Provision establishes it. Close must be called
// even if they fail.
type Manager struct {
	cfg      config.HSMConfig
	dir      datadir.Dir
	identity *datadir.Identity
	cluster  func() *cluster.Node
	log      *slog.Logger

	// stateless is set for commands that never open the replicated state. They scan the HSM for master key generations.
	stateless bool

	token            *hsm.Token // nil until it is open
	savedGenerations []uint32   // nil until SaveGenerations has written them
}

// New returns a Manager that is not connected yet.
func New(c Config) *Manager {
	stateless := c.Cluster == nil
	if stateless {
		c.Cluster = func() *cluster.Node { return nil }
	}
	return &Manager{
		cfg: c.HSM, dir: c.Dir, identity: c.Identity, cluster: c.Cluster, log: c.Log, stateless: stateless,
	}
}

// Token returns the open HSM, or nil.
func (m *Manager) Token() *hsm.Token { return m.token }

// Open opens the HSM and makes one login attempt; a wrong PIN is never retried. If pin is empty, Open uses the
// configured PIN and rereads it before each later login. It zeroizes pin. On a node, it also deletes the join keys of
// interrupted transfers.
func (m *Manager) Open(ctx context.Context, pin sensitive.Bytes) error {
	c, err := m.clientConfig()
	if err != nil {
		return err
	}
	if c.PIN = pin; pin.Len() > 0 {
		c.VerifyPIN = true // an existing login must not let a wrong PIN unseal the node
	} else if !c.NoLogin {
		if c.PIN, err = m.currentPIN(); err != nil {
			return err
		}
		c.ReadPIN = m.rereadPIN
	}
	defer c.PIN.Destroy() // hsm.Open makes its own copy

	if m.token, err = hsm.Open(ctx, c); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	if m.stateless { // a command may run beside the node, whose transfer it would take for a leftover
		return nil
	}

	if err := m.token.DeleteJoinKeys(ctx); err != nil {
		return fmt.Errorf("HSM: %w", err)
	}
	return nil
}

// DeleteJoinKeysWithoutLogin deletes the join keys of interrupted transfers while the HSM is not open. It returns the
// labels of the trusted ones that remain.
func (m *Manager) DeleteJoinKeysWithoutLogin(ctx context.Context) ([]string, error) {
	c, err := m.clientConfig()
	if err != nil {
		return nil, err
	}

	return hsm.DeleteJoinKeysWithoutLogin(ctx, c)
}

// clientConfig returns the configuration of this node's connection, without a PIN.
func (m *Manager) clientConfig() (hsm.Config, error) {
	c, store, err := m.cfg.ClientConfig()
	if err != nil {
		return c, err
	}

	c.Generation = m.Generation
	c.CheckValue = m.masterCheckValue
	c.Cluster = m.hsmCluster
	if !m.stateless {
		c.ExpectedGenerations = m.expectedGenerations
	}

	c.NodeID = m.identity.NodeID
	c.NodeLabel = m.identity.NodeLabel
	c.Log = m.log.With("part", "hsm")
	c.AfterLogin = m.afterLogin(c.Module, store)

	return c, nil
}

// Close closes the HSM if it is open.
func (m *Manager) Close() error {
	if m.token == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	return m.token.Close(ctx)
}

// afterLogin returns a hook that flushes a SoftHSM2 token to disk after each login and key change. It returns nil for
// other HSMs. If the hook cannot write the redundant copy of the token's files, it only logs the error, because the
// originals are intact.
func (m *Manager) afterLogin(module string, store *softhsm.Store) func() error {
	if store == nil {
		if softhsm.IsModule(module) {
			return softhsm.SyncShared
		}
		return nil
	}
	for _, path := range store.Restored() {
		m.log.Warn("restored SoftHSM2 file that a power loss left empty", "file", path)
	}
	return func() error {
		err := store.Sync()
		if errors.Is(err, softhsm.ErrCopy) {
			m.log.Error("failed to write redundant copy of SoftHSM2 files", "error", err)
			return nil
		}
		return err
	}
}

// hsmCluster is the callback for hsm.Config.Cluster. It describes the cluster that owns the keys in the HSM.
func (m *Manager) hsmCluster() hsm.Cluster {
	id := m.identity
	owner := hsm.Cluster{ID: id.ClusterID, Inherited: id.TokenAdopted, AbandonedID: id.KeysOf}
	if c := m.cluster(); c != nil {
		if record := c.View().Cluster(); record != nil {
			owner.MigratedFrom = record.MigratedFrom
			owner.Inherited = owner.Inherited || record.InheritedKeys
		}
	}
	return owner
}

// masterCheckValue is the callback for hsm.Config.CheckValue. It returns the expected check value of a master key
// generation.
func (m *Manager) masterCheckValue(generation uint32) []byte {
	if c := m.cluster(); c != nil {
		for _, key := range c.View().MasterKeys() {
			if key.Generation == generation {
				return key.Check.Master
			}
		}
	}
	return nil
}

// Generation returns the master key generation for a tenant's new keys, or the cluster's generation if tenant is empty.
func (m *Manager) Generation(tenant string) uint32 {
	if c := m.cluster(); c != nil {
		return c.View().Generation(tenant)
	}
	return 1
}
