package testbed

import (
	"context"
	"slices"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/enginetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/contexts"
	"cryptoserve/engine/service/hsmkeys"
	"cryptoserve/engine/service/namedkeys"
	"cryptoserve/engine/usecase"
	"cryptoserve/hsm"
	"cryptoserve/hsm/hsmtest"
	"cryptoserve/tools/dev/testenv"
)

// residentCluster is two engines that share a replicated state and a simulated Luna HSM.
type residentCluster struct {
	*enginetest.Node
	t      *testing.T
	HSM    *hsm.Token
	Second *engine.Engine
	faults string // directory for hsmtest.FaultsIn
	// JournalDir is shared by both nodes.
	JournalDir string
	// OnPeerCall, if set, runs before each call to the second node and can fail it.
	OnPeerCall func() error
	// BusyChecks is the number of key checks that the second node fails because it is generating a key.
	BusyChecks int
}

func (c *residentCluster) reach() error {
	if c.OnPeerCall == nil {
		return nil
	}
	return c.OnPeerCall()
}

func (c *residentCluster) CheckKey(ctx context.Context, _ string, k hsmkeys.KeyCheck) (hsmkeys.KeyCheckResult, error) {
	if c.BusyChecks > 0 {
		c.BusyChecks--
		return hsmkeys.KeyCheckResult{Problem: "the HSM is busy", Busy: true}, nil
	}
	return c.Second.HSMKeys.CheckLocalKey(ctx, k), c.reach()
}

func (c *residentCluster) HSMKeys(ctx context.Context, _ string) (hsmkeys.NodeHSMKeys, error) {
	return c.Second.HSMKeys.LocalHSMKeys(ctx), nil
}

func NewResidentCluster(t *testing.T) *residentCluster {
	testenv.Slow(t)
	t.Parallel()
	vendors := hsmtest.Vendors()
	luna := vendors[slices.IndexFunc(vendors, func(v hsmtest.Vendor) bool { return v.Name == "luna" })]
	faults := t.TempDir()
	luna.Rules = append(luna.Rules, hsmtest.FaultsIn(faults))
	config := luna.Token(t)
	config.Cluster = func() hsm.Cluster { return hsm.Cluster{ID: enginetest.ClusterID} }
	token, err := hsm.Open(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = token.Close(context.Background()) })
	if err := token.Provision(t.Context()); err != nil {
		t.Fatal(err)
	}
	c := &residentCluster{t: t, HSM: token, faults: faults, JournalDir: t.TempDir()}
	var second engine.Config
	c.Node = enginetest.New(t, func(config *engine.Config) {
		config.HSM, config.HSMKeys.Resident, config.HSMKeys.KeepsKeys, config.HSMKeys.Peers = token, token, true, c
		config.HSMKeys.JournalDir = c.JournalDir
		second = *config
	})
	c.AddMember(2)
	second.Nodes.ID = "node_2"
	c.Second, err = engine.New(second)
	c.Check(err)
	t.Cleanup(c.Second.Close)
	c.AddUser(entity.User{ID: ResidentOwner, Name: "owner", Roles: []entity.Role{entity.Owner, entity.Operator}})
	_, err = c.Engine.Contexts.CreateContext(t.Context(), c.Call(), contexts.ContextSpec{Name: "signing"})
	c.Check(err)
	return c
}

const ResidentOwner = "usr_0000000000000001"

func (c *residentCluster) Owner() *usecase.Call { return enginetest.UserCall(ResidentOwner) }

func (c *residentCluster) Create(name string) (namedkeys.KeyInfo, error) {
	spec := namedkeys.KeySpec{Name: name, Context: "signing", Algorithm: "ECDSA-P256", Protection: keys.HSM}
	return c.Engine.NamedKeys.CreateKey(c.t.Context(), c.Owner(), spec)
}

// Require checks the kind of an error and the number of resident keys in the HSM.
func (c *residentCluster) Require(err error, kind fault.Kind, objects int) {
	c.t.Helper()
	found, listErr := c.HSM.ResidentKeys(c.t.Context())
	if fault.Of(err) != kind || listErr != nil || len(found) != objects {
		c.t.Fatalf("got error %v and objects %v (%v), want kind %d and %d objects", err, found, listErr, kind, objects)
	}
}

func (c *residentCluster) Orphans() []hsmkeys.Orphan {
	c.t.Helper()
	reports, err := c.Engine.HSMKeys.HSMKeys(c.t.Context(), c.Owner())
	c.Check(err)
	return reports[0].Orphans
}
