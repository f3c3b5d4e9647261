package recoverytest

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

// proportionalCommands lists the commands that may visit all of a tenant's records, with the reason.
var proportionalCommands = map[string]string{
	"DeleteTenant":       "deletes them",
	"DestroyKMIPObjects": "destroys all objects of a store",
	"StartHistory":       "reserves version numbers in every key and secret",
	"ForkAfterLoss":      "starts a new history",
	"ResetMembers":       "starts a new history",
	"ContainNode":        "revokes every session",
	"ContainUser":        "judges every credential by the rules that also produce the incident report",
	"RetireMasterKey":    "verifies that no record needs the key before it is destroyed",
	"ChangeApprovers":    "finds the service users to which a new approver has issued credentials",
}

const (
	samplesPerCommand = 8
	paddedTenant      = "tenant-00004" // the first tenant of every run
)

// sample is an accepted command and the state before it.
type sample struct {
	command command.Command
	before  *state.View
}

// sampleCommands runs the generators until every type of command has been accepted in a cluster with no tenant other than
// paddedTenant.
func sampleCommands(tb testing.TB) map[reflect.Type][]sample {
	tb.Helper()
	samples, total := map[reflect.Type][]sample{}, tally{accepted: map[reflect.Type]int{}}
	total.onAccepted = func(before *state.View, c command.Command) {
		inner, _ := state.Innermost(c)
		kind, other := reflect.TypeOf(c), func(t *entity.Tenant) bool { return t.ID != paddedTenant }
		wrapsException := kind != reflect.TypeOf(inner) && proportionalCommands[reflect.TypeOf(inner).Name()] != ""
		if len(samples[kind]) < samplesPerCommand && !wrapsException && !slices.ContainsFunc(before.Tenants(), other) {
			samples[kind] = append(samples[kind], sample{c, before})
		}
	}
	for seed := uint64(1); ; seed++ {
		missing := slices.DeleteFunc(slices.Clone(command.Kinds()), func(kind reflect.Type) bool {
			return len(samples[kind]) > 0 || proportionalCommands[kind.Name()] != ""
		})
		if len(missing) == 0 {
			return samples
		} else if total.steps > 16*defaultSteps {
			tb.Fatalf("no %v was accepted; add it to a list of generators", missing)
		}
		w := newWorld(seed, &total)
		w.menu = append(w.menu[:len(w.menu)-len(tenantCommands)], tenantCommands[1:]...) // all but createTenant
		w.menu = append(w.menu, func(g *gen) command.Command {
			g.require(len(g.site.view().Tenants()) == 0)
			return createTenant(g)
		})

		// The list has a fixed length, so that opening a protocol version does not change the runs. The number of runs
		// that it takes to sample the rarest command varies widely.
		version := oneOf(w, 4, 5, 6, newestVersion)
		if failure := w.report(func() { w.runFrom(version) }); failure != "" {
			tb.Fatal(failure)
		}
	}
}

func padding(tb testing.TB, records int) *memdb.MemDB {
	tb.Helper()
	db := state.New()
	txn := db.Txn(true)
	statetest.Padding{Tenant: paddedTenant, Records: records, Store: statetest.Cellar, KMIPStore: statetest.Shed}.Insert(tb, txn)
	txn.Commit()
	return db
}

// prepare adds the sample's state to a copy of the padding. The result applies the command and discards its writes.
func (s sample) prepare(tb testing.TB, padding *memdb.MemDB) (apply func()) {
	tb.Helper()
	db := padding.Snapshot()
	txn := db.Txn(true)
	err := s.before.EncodeItems(func(item []byte) error {
		_, err := state.DecodeItems(txn, item)
		return err
	})
	if c, ok := s.command.(command.DeleteSecretStore); ok { // the store must be empty
		tenant := state.NewView(padding, 0).Tenant(c.Tenant)
		for v := range tenant.SecretVersionsIn(c.Name) {
			err = errors.Join(err, txn.Delete("secretversions", v), txn.Delete("secrets", tenant.Secret(v.Store, v.Path)))
		}
	}
	if txn.Commit(); err != nil {
		tb.Fatal(err)
	}
	return func() {
		txn := db.Txn(true)
		defer txn.Abort()
		if out := state.Apply(txn, s.before.Applied()+1, s.command); out.Refused != 0 {
			tb.Errorf("%T: got rejection %q, want success", s.command, out.Detail)
		}
	}
}

func TestNoCommandScansAGrowingTable(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	visits := func(s sample, padding *memdb.MemDB) int64 {
		apply, n := s.prepare(t, padding), new(atomic.Int64)
		padding.CountVisits(n)
		apply()
		return n.Load()
	}
	small, large := padding(t, 2), padding(t, 100)
	for kind, samples := range sampleCommands(t) {
		if proportionalCommands[kind.Name()] != "" {
			continue
		}
		for _, s := range samples {
			if few, many := visits(s, small), visits(s, large); few != many {
				t.Errorf("%s visits %d records of a small tenant and %d of a large one; use an index", kind.Name(), few, many)
				break
			}
		}
	}
}

func BenchmarkScaleCommands(b *testing.B) {
	samples := sampleCommands(b)
	for _, records := range []int{1000, 100_000} {
		b.Run(fmt.Sprint(records), func(b *testing.B) {
			db := padding(b, records)
			for _, kind := range command.Kinds() {
				if proportionalCommands[kind.Name()] != "" {
					continue
				}
				b.Run(kind.Name(), func(b *testing.B) {
					apply := samples[kind][0].prepare(b, db)
					for b.Loop() {
						apply()
					}
				})
			}
		})
	}
}
