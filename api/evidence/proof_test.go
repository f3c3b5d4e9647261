package evidence

import (
	"strings"
	"testing"

	"cryptoserve/engine/audit"
)

// TestProofOfAReceipt verifies a receipt against its inclusion proof and against an export.
func TestProofOfAReceipt(t *testing.T) {
	t.Parallel()
	a := newFakeAppliance(t, map[string]int{"node-1": 700, "node-2": 3})
	a.sign(t)
	line, err := a.nodes["node-1"].log.Lines(t.Context(), audit.LinesQuery{After: 411, Last: 412})
	check(t, err)
	receipt := "node-1/412/" + hashOf(string(line))
	proof, err := a.ProveRecord(t.Context(), receipt)
	check(t, err)
	policy, err := a.AuditPolicy(t.Context())
	check(t, err)
	p, err := VerifyProof(proof, Check{Policy: policy})
	check(t, err)
	if p.Receipt != receipt || p.Records != 700 {
		t.Errorf("got %+v, want receipt %v and 700 records", p, receipt)
	}
	forged := strings.Replace(receipt, "/412/", "/411/", 1)
	flipped := receipt[:len(receipt)-1] + string("01"[map[bool]int{true: 1}[receipt[len(receipt)-1] == '0']])
	for name, want := range map[string]Check{
		"no policy": {}, "no receipt": {Policy: policy, Receipt: "x"}, "another record": {Policy: policy, Receipt: forged}, "another hash": {Policy: policy, Receipt: flipped},
		"another node": {Policy: policy, Receipt: strings.Replace(receipt, "node-1", "node-2", 1)},
	} {
		if p, err := VerifyProof(proof, want); err == nil {
			t.Errorf("%s: got %+v, want an error", name, p)
		}
	}

	dir := a.export(t, Export{From: minute(300), To: minute(500)})
	look := func(receipt string) *Report {
		t.Helper()
		r, err := Verify(dir, Check{Policy: policy, Receipt: receipt})
		check(t, err)
		return r
	}
	if r := look(receipt); len(r.Findings) > 0 || string(r.Record)+"\n" != string(line) {
		t.Errorf("want the receipt's record and no findings, got:\n%v", r)
	}
	for _, wrong := range []string{flipped, forged, "node-1/600/" + hashOf(string(line)), "node-9/1/" + hashOf(string(line))} {
		if r := look(wrong); len(r.Findings) == 0 && !strings.Contains(r.String(), "does not cover the receipt") || r.Record != nil {
			t.Errorf("%s: want no record, and a finding or an uncovered receipt, got:\n%s", wrong, r)
		}
	}
	a.tenant = "tenant-none"
	dir = a.export(t, Export{})
	if r := look(receipt); r.Verdict != Incomplete || r.Record != nil || !strings.Contains(r.String(), "present as a hash only") {
		t.Errorf("want verdict Incomplete with the record present as a hash only, got:\n%v", r)
	}
}
