package evidence

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/tools/dev/testenv"
)

// draft is an export in memory, which an editor without keys modifies.
type draft struct {
	manifest Manifest
	lines    map[string][]string // by node
	files    map[string][]byte   // all other files
}

func readDraft(t *testing.T, dir string) *draft {
	f, err := openExportDir(dir)
	check(t, err)
	m, err := f.readManifest()
	check(t, err)
	d := &draft{manifest: *m, lines: map[string][]string{}, files: map[string][]byte{}}
	for _, name := range filesOf(t, dir) {
		d.files[name], err = f.read(name)
		check(t, err)
	}
	for _, l := range m.Logs {
		d.lines[l.Node] = logOf(d.files, l.Node)
	}
	maps.DeleteFunc(d.files, func(name string, _ []byte) bool { return isPart(name) || name == manifestName })
	check(t, f.Close())
	return d
}

func (d *draft) clone() *draft {
	c := &draft{manifest: d.manifest, lines: map[string][]string{}, files: maps.Clone(d.files)}
	for node, lines := range d.lines {
		c.lines[node] = slices.Clone(lines)
	}
	return c
}

// write writes the export with a manifest that matches its files.
func (d *draft) write(t *testing.T, dir string) {
	check(t, errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)))
	f, err := openExportDir(dir)
	check(t, err)
	put := func(name string, text []byte) {
		check(t, errors.Join(f.MkdirAll(path.Dir(name), 0o700), f.WriteFile(name, text, 0o600)))
	}
	m := d.manifest
	m.Logs, m.Files = nil, map[string]string{}
	for _, node := range slices.Sorted(maps.Keys(d.lines)) {
		l := Part{Node: node, Complete: true}
		if lines := d.lines[node]; len(lines) > 0 {
			l.First, l.Last = audit.LastLine([]byte(lines[0])), audit.LastLine([]byte(lines[len(lines)-1]))
			put(partName(node, l.First), []byte(strings.Join(lines, "")))
		}
		m.Logs = append(m.Logs, l)
	}
	for name, text := range d.files {
		put(name, text)
		m.Files[name] = fmt.Sprintf("%x", sha256.Sum256(text))
	}
	check(t, errors.Join(f.writeManifest(&m), f.Close()))
}

func blank(line string) string {
	return fmt.Sprintf("{\"v\":1,\"seq\":%d,\"hash\":%q}\n", audit.LastLine([]byte(line)), hashOf(line))
}

func isBlank(line string) bool { return !strings.Contains(line, `"prev":`) }

// edit makes one random edit, using parts of another genuine export, and describes it.
func (d *draft) edit(r *rand.Rand, other *draft) string {
	node := fmt.Sprint("node-", 1+r.IntN(3))
	lines := d.lines[node]
	at := r.IntN(len(lines) + 1)
	dropFiles := func() {
		maps.DeleteFunc(d.files, func(name string, _ []byte) bool { return strings.HasPrefix(name, node+"/") })
	}
	switch r.IntN(12) {
	case 0:
		before := ""
		for i := at; i < len(lines); i++ {
			if !isBlank(lines[i]) {
				lines[i] = rewriteLine(lines[i], before, before == "")
				before = hashOf(lines[i])
			} else if before != "" {
				before = hashOf(lines[i])
			}
		}
		return "rewrite " + node
	case 1:
		for i := at; i < min(at+1+r.IntN(25), len(lines)); i++ {
			lines[i] = blank(lines[i])
		}
		return "blank records of " + node
	case 2:
		d.lines[node] = lines[:at]
		return "cut the end of " + node
	case 3:
		d.lines[node] = lines[at:]
		return "cut the start of " + node
	case 4, 5:
		dropFiles()
		for name, text := range other.files {
			if strings.HasPrefix(name, node+"/") {
				d.files[name] = text
			}
		}
		if r.IntN(2) == 0 {
			return "swap the checkpoint of " + node
		}
		d.lines[node] = slices.Clone(other.lines[node])
		return "swap the log of " + node
	case 6:
		dropFiles()
		if d.lines[node] = nil; r.IntN(2) == 0 {
			delete(d.lines, node)
		}
		return "drop " + node
	case 7:
		bound := []*time.Time{&d.manifest.From, &d.manifest.To}[r.IntN(2)]
		*bound = []time.Time{{}, other.manifest.From, other.manifest.To, time.Now().Add(-time.Duration(r.IntN(500)-50) * time.Second)}[r.IntN(4)]
		return "change the period"
	case 8:
		if text, attested := other.files[attestationName]; attested {
			d.files[attestationName] = text
		}
		return "swap the attestation"
	case 9:
		var a attestation
		if json.Unmarshal(d.files[attestationName], &a) == nil {
			was := audit.AttestationResource([]byte(a.Statement))
			a.Statement = strings.Replace(a.Statement, "tenant-1", "tenant-9", 1)
			a.Record = rewriteLine(strings.Replace(a.Record, was, audit.AttestationResource([]byte(a.Statement)), 1), "", false)
			d.files[attestationName], _ = json.Marshal(a)
		}
		return "change the tenant"
	default:
		delete(d.files, attestationName)
		return "remove the attestation"
	}
}

// lie returns a false claim that a report with the verdict Verified makes about the draft, or "".
func (d *draft) lie(r *Report, truth map[string][]string) string {
	if r.Covered == nil || !r.Covered.From.Equal(d.manifest.From) || !d.manifest.To.IsZero() && !r.Covered.To.Equal(d.manifest.To) {
		return "the covered period is not the requested one"
	}
	if r.Scope != nil && r.Scope.Tenant == "tenant-9" {
		return "the tenant is forged"
	}
	for node, written := range truth {
		shown := map[string]bool{}
		for _, line := range d.lines[node] {
			if n := audit.LastLine([]byte(line)); !isBlank(line) && line != written[n-1] {
				return "forged: " + line
			}
			shown[line] = true
		}
		for _, line := range written {
			if shown[line] || !strings.Contains(line, "crypto.decrypt") || r.Scope != nil && !strings.Contains(line, r.Scope.Tenant) {
				continue
			}
			var record struct{ Time time.Time }
			if err := json.Unmarshal([]byte(line), &record); err != nil || !record.Time.Before(r.Covered.From) && record.Time.Before(r.Covered.To) {
				return "missing: " + line
			}
		}
	}
	return ""
}

// TestNoEditedExportMisleads lets an editor without keys combine random edits of genuine exports and recompute all
// unsigned data. Some results are truthful, such as an older export. Any other result must not be verified.
func TestNoEditedExportMisleads(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	t.Parallel()
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		a := attesting{newFakeAppliance(t, map[string]int{"node-1": 0, "node-2": 0, "node-3": 0}), t}
		start := time.Now()
		second := func(n int) time.Time { return start.Add(time.Duration(n) * time.Second) }
		var genuine []*draft
		for _, nodes := range [][]string{{"node-1", "node-2", "node-3"}, {"node-1", "node-2"}, {"node-1", "node-3"}} {
			a.work(90, nodes...)
			for _, e := range []Export{{}, {From: second(50)}, {From: second(30), To: second(70)}, {From: second(45), To: second(230)}} {
				for _, tenant := range []string{"", "tenant-1", "tenant-2"} {
					genuine = append(genuine, readDraft(t, a.exportAs(tenant, e)))
				}
			}
		}
		policy, err := a.AuditPolicy(t.Context())
		check(t, err)
		truth := map[string][]string{}
		for node := range a.nodes {
			truth[node] = a.lines(node)
		}
		seen := map[Verdict]int{}
		for seed := range uint64(*edits) {
			r := rand.New(rand.NewPCG(*editSeed, seed))
			d := genuine[r.IntN(len(genuine))].clone()
			var steps []string
			for range 1 + r.IntN(3) {
				steps = append(steps, d.edit(r, genuine[r.IntN(len(genuine))]))
			}
			d.write(t, dir)
			report, err := Verify(dir, Check{Policy: policy})
			check(t, err)
			if seen[report.Verdict]++; report.Verdict == Verified {
				if lie := d.lie(report, truth); lie != "" {
					t.Fatalf("case %d, %s: %s\n%s", seed, strings.Join(steps, ", "), lie, report)
				}
			}
		}
		if t.Log(seen); len(seen) != 3 {
			t.Error("the edits do not lead to every verdict")
		}
	})
}
