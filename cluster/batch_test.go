package cluster

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// bulkQuotas are the quotas that bulkHistory fills and then tries to exceed.
var bulkQuotas = []entity.QuotaLimit{
	{Resource: entity.QuotaSecretPaths, Scope: entity.PerWriter, Limit: 4},
	{Resource: entity.QuotaSecretVersions, Scope: entity.PerTenant, Limit: 9},
	{Resource: "contexts", Scope: entity.PerTenant, Limit: 6},
}

// TestInvariant10BatchSizes compares every batch size with a node that never defers record counts, such as release 1.4.0.
// Digests exclude the counts, so it also compares the quota usage.
func TestInvariant10BatchSizes(t *testing.T) {
	for _, version := range []uint32{6, command.LatestVersion()} {
		history := bulkHistory(version)
		want := applyUnbatched(t, history)
		usage := want.view.QuotaUsage()
		for _, q := range bulkQuotas {
			i := slices.IndexFunc(usage, func(u entity.QuotaUsage) bool { return u.Resource == q.Resource && u.Scope == q.Scope })
			if usage[i].Used != q.Limit {
				t.Fatalf("version %d: got %d %s, want %d; outcomes: %+v", version, usage[i].Used, q.Resource, q.Limit, want.outcomes)
			}
		}

		for size := 1; size <= len(history); size++ {
			got := applyInBatches(t, history, size)
			name := fmt.Sprintf("version %d, batches of %d", version, size)
			switch {
			case !slices.Equal(got.outcomes, want.outcomes):
				t.Fatalf("%s: got outcomes %+v, want %+v", name, got.outcomes, want.outcomes)
			case !reflect.DeepEqual(got.traces, want.traces):
				t.Fatalf("%s: the audited writes differ", name)
			case got.view.Digest() != want.view.Digest():
				t.Fatalf("%s: got digest %x, want %x", name, got.view.Digest(), want.view.Digest())
			case !slices.Equal(got.view.QuotaUsage(), usage):
				t.Fatalf("%s: got usage %+v, want %+v", name, got.view.QuotaUsage(), usage)
			}
		}
	}
}

// bulkHistory returns runs of the commands that defer record counts, including wrapped, repeated and rejected ones.
func bulkHistory(version uint32) []command.Command {
	create := statetest.NewCluster()
	create.Cluster.CommandVersion = version
	settings := statetest.NewClusterSettings(1, "")
	settings.Settings.Quotas = bulkQuotas
	store := statetest.NewSecretStore("ten-a", "store-1")
	store.Store.Unversioned = true // each write prunes the previous version
	owner := statetest.User("ten-a", 1, entity.Owner)
	session := statetest.NewSession("ten-a", owner.User.ID, 0, 10, statetest.ExpiryTime)
	session.Session.Hash = statetest.CodeHash(1, 1)

	history := []command.Command{create, settings, statetest.NewTenant("ten-a"), owner, session, store}
	for i := range uint32(8) {
		name := fmt.Sprintf("bulk%d", i)
		rewrite := statetest.NewSecret("ten-a", "db", i+1)
		rewrite.ErasePrunedAt = 1
		guarded := statetest.ByOwner(statetest.NewSecret("ten-a", name, 1))
		once := command.Once{ID: [16]byte{1, byte(i)}, Command: statetest.Encoded(guarded)}
		history = append(history, rewrite, once, once, bulkTransitKey(name), bulkTransitKey(name))

		if i%3 == 2 { // ends the run, and shares a quota with the transit keys
			history = append(history, statetest.NewContext("ten-a", "plain"+name, statetest.KeyID("plain"+name, 1)))
		}
	}
	return history
}

func bulkTransitKey(name string) command.CreateTransitKey {
	version := keys.Version{
		ID: statetest.KeyID(name, 1), Tenant: "ten-a", Context: name, Number: 1, State: keys.Active, Algorithm: algs.AES256GCM,
		Bits: 256, CreatedAt: 1, Sealed: statetest.Fill(125, 1), Imported: true, TransitFormat: true, WithHMACKey: true,
	}
	return command.CreateTransitKey{Versions: []keys.Version{version}, Context: entity.Context{
		Tenant: "ten-a", Name: name, Algorithm: algs.AES256GCM, Format: entity.FormatTransit, Derivation: entity.Salted,
		Status: entity.Enabled, ActiveKey: version.ID, Versions: 1, Transit: &entity.TransitKey{Type: entity.TransitAES256},
	}}
}

type appliedHistory struct {
	outcomes []any
	traces   []*command.Trace
	view     *state.View
}

func applyUnbatched(t *testing.T, history []command.Command) (result appliedHistory) {
	t.Helper()
	db := state.New()
	for i, c := range history {
		decoded, err := command.Decode(encodeCommand(t, c))
		if err != nil {
			t.Fatal(err)
		}

		trace := new(command.Trace)
		txn := db.Txn(true)
		outcome := state.ApplyTraced(txn, uint64(i+1), decoded, trace)
		txn.Commit()

		result.outcomes = append(result.outcomes, outcome)
		result.traces = append(result.traces, trace)
	}

	result.view = state.NewView(db, uint64(len(history)))
	return result
}

func applyInBatches(t *testing.T, history []command.Command, size int) (result appliedHistory) {
	t.Helper()
	f := testFSM(t)
	logs := make([]*raft.Log, len(history))
	for i, c := range history {
		data, err := f.keys.SealCommand(encodeCommand(t, c))
		if err != nil {
			t.Fatal(err)
		}
		logs[i] = &raft.Log{Index: uint64(i + 1), Type: raft.LogCommand, Data: data}

		ctx, trace := command.WithTrace(t.Context())
		t.Cleanup(f.tracer.watch(ctx, data))
		result.traces = append(result.traces, trace)
	}

	for batch := range slices.Chunk(logs, size) {
		result.outcomes = append(result.outcomes, f.ApplyBatch(batch)...)
	}
	result.view = f.view.Load()
	return result
}
