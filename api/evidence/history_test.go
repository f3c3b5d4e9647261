package evidence

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/wire"
	"cryptoserve/engine/audit"
)

// attesting is a fakeAppliance of the current release. A bare fakeAppliance issues no attestations, like the releases
// before it. Both its records and its attestations use the current time, so use it with testing/synctest.
type attesting struct {
	*fakeAppliance
	t testing.TB
}

func (a attesting) AuditAttestation(ctx context.Context, from, to time.Time) (wire.AuditAttestation, error) {
	defer a.signAll()
	return a.attest(ctx, from, to)
}

// attest writes an attestation to the first node's log, without signing it.
func (a attesting) attest(ctx context.Context, from, to time.Time) (wire.AuditAttestation, error) {
	says := audit.Attestation{From: from, To: to, At: time.Now(), Scope: Scope{Tenant: a.tenant}}
	says.FingerprintsSince = a.fingerprintsSince
	names := slices.Sorted(maps.Keys(a.nodes))
	for _, name := range names {
		extent, err := a.nodes[name].log.Extent(ctx, from, to)
		check(a.t, err)
		log := audit.AttestedLog{Node: name, Extent: extent, Note: a.nodes[name].note}
		if log.Note == "" {
			check(a.t, a.nodes[name].log.Tally(ctx, time.Now()))
		}
		if n := a.nodes[name].expired; n > 0 {
			log.First, log.Expired = n+1, true
		}
		says.Logs = append(says.Logs, log)
		if name == a.away {
			says.Logs[len(says.Logs)-1] = audit.AttestedLog{Node: name, Problem: "it does not answer"}
		}
	}
	text, err := json.Marshal(says)
	check(a.t, err)
	log := a.nodes[names[0]].log
	receipt, err := log.Append(&audit.Record{
		Tenant: a.tenant, Action: "audit.attest", Resource: audit.AttestationResource(text), Result: audit.Success,
	})
	check(a.t, err)
	record, err := log.Lines(ctx, audit.LinesQuery{After: receipt.Sequence - 1, Last: receipt.Sequence})
	return wire.AuditAttestation{Statement: string(text), Record: string(record)}, err
}

// signAll signs the records that the logs have now.
func (a attesting) signAll() {
	for _, n := range a.nodes {
		n.size = int(n.log.Status().Sequence)
	}
	a.sign(a.t)
}

// work writes one record per second on each of the given nodes, for three tenants in turn, with a tally every 20.
func (a attesting) work(seconds int, nodes ...string) {
	for i := range seconds {
		for _, name := range nodes {
			log := a.nodes[name].log
			_, err := log.Append(&audit.Record{Tenant: "tenant-" + "012"[i%3:][:1], Action: "crypto.decrypt", Result: audit.Success})
			check(a.t, err)
			if i%20 == 19 {
				check(a.t, log.Tally(a.t.Context(), time.Now()))
			}
		}
		time.Sleep(time.Second)
	}
	a.signAll()
	time.Sleep(time.Second)
}

// exportAs exports a period as a user of a tenant. For an empty tenant, it exports all records without an attestation.
func (a attesting) exportAs(tenant string, e Export) string {
	a.tenant = tenant
	if tenant == "" {
		a.signAll()
		return a.export(a.t, e)
	}
	dir := a.t.TempDir()
	_, err := Write(a.t.Context(), a, dir, e)
	check(a.t, err)
	return dir
}

// lines returns all lines of a node's log.
func (a attesting) lines(node string) (all []string) {
	for {
		text, err := a.nodes[node].log.Lines(a.t.Context(), audit.LinesQuery{After: uint64(len(all))})
		check(a.t, err)
		if len(text) == 0 {
			return all
		}
		all = slices.AppendSeq(all, strings.Lines(string(text)))
	}
}
