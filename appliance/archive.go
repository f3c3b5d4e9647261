package appliance

import (
	"context"
	"io"

	"cryptoserve/cluster"
	"cryptoserve/cluster/state"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// archive is the replicated state as engine.Archive has it.
type archive struct{ node *cluster.Node }

// Take returns the newest state of this node.
func (a archive) Take() (*fleet.StateBackup, error) {
	b, err := a.node.Backup()
	if err != nil {
		return nil, err
	}
	return &fleet.StateBackup{
		Cluster: b.Cluster, Index: b.Index, Term: b.Term, Digest: b.Digest, Records: b.Records, Write: b.Write,
		KeyInventory: b.View().KeyInventory,
	}, nil
}

// Read reads a state.
func (a archive) Read(r io.Reader) (fleet.BackedState, error) {
	s, err := a.node.ReadBackup(r)
	if err != nil {
		return nil, err
	}
	return backedState{a.node, s}, nil
}

type backedState struct {
	node  *cluster.Node
	state *state.Backup
}

func (b backedState) Report() fleet.StateReport {
	found := b.state.Report()
	report := fleet.StateReport{
		Cluster: found.Cluster, Index: found.Index, Term: found.Term, Digest: found.Digest, Records: found.Records,
		Problems: found.Problems, Found: found.Found,
	}
	report.Kept, report.KeptFound = b.state.Keeps(b.node.View())
	for _, t := range found.Tables {
		report.Tables = append(report.Tables, fleet.TableCount(t))
	}
	return report
}

func (b backedState) Losses() (names []string, count int) { return b.state.Losses(b.node.View()) }

func (b backedState) Cluster() *directory.Cluster { return b.state.View().Cluster() }

func (b backedState) MasterKeys() []*directory.MasterKey { return b.state.View().MasterKeys() }

func (b backedState) KeyInventory() keys.Inventory { return b.state.View().KeyInventory() }

func (b backedState) Dependents(m *directory.MasterKey) (tenant string, names []string) {
	tenant = m.Tenant
	if t := b.state.View().Tenant(m.Tenant).Record(); t != nil {
		tenant = t.Name
	}
	return tenant, b.state.View().KeysUnder(m.Generation)
}

func (b backedState) MasterNeeds(at int64) map[uint32]map[keys.Need]int {
	return b.state.View().MasterNeeds(at)
}

func (b backedState) Restore(ctx context.Context, at int64) error {
	return b.node.Restore(ctx, b.state, at)
}
