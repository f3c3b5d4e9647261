package evidence

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// This file makes a verdict cover every file. Anyone can recompute the manifest, so a matching digest proves nothing by
// itself. Each check therefore adds the files that it verified to Report.checked, and any other file is unproven.

// checkFiles compares the directory with the manifest, and returns the names of the files that belong to the export.
func (r *Report) checkFiles(f exportDir, unfinished bool) (own []string, err error) {
	names, empty, err := f.walk()
	if err != nil {
		return nil, err
	}
	sums, err := f.sums(names)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(r.Manifest.Files)) {
		switch sum, there := sums[name]; {
		case !there:
			r.addFinding(Finding{File: name, Problem: "the file is missing"})
		case sum != r.Manifest.Files[name]:
			r.addFinding(Finding{File: name, Problem: "the file was modified"})
		}
	}
	for _, name := range append(names, empty...) {
		switch _, listed := sums[name]; {
		case listed && r.Manifest.Files[name] != "", r.Manifest.hasLines(name):
			own = append(own, name)
		case name != manifestName && !unfinished:
			r.addUnproven("%s: the file is not part of the export and was added later", name)
		}
	}
	return own, nil
}

// checkOwnPolicy checks the export's copy of the trust policy when another policy is trusted. The two may differ, since
// each membership change extends the policy, but the copy must know the key of each log.
func (r *Report) checkOwnPolicy(f exportDir) error {
	text, err := f.read(policyName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	own, err := checkpoint.ParsePolicy(text)
	if err != nil {
		r.addFinding(Finding{File: policyName, Problem: err.Error()})
		return nil
	}
	for _, l := range r.Logs {
		if l.Signed == 0 {
			continue
		}
		signed, err := f.read(l.Node + "/" + checkpointName)
		if err != nil {
			return err
		}
		if _, err := own.Verify(signed); err != nil && !errors.As(err, new(*checkpoint.QuorumError)) {
			return nil
		}
	}
	r.checked[policyName] = true
	return nil
}

// checkHelpers verifies the files that accompany a verified log: its hashes, the first line's proof and all tiles,
// including those that the verification did not need.
func (c *logVerifier) checkHelpers() error {
	files, checked := c.report.Manifest.Files, c.report.checked
	hashes := c.declared.file(hashesName)
	checked[hashes] = files[hashes] == hex.EncodeToString(c.lineHashes.Sum(nil))
	if p := c.proof; p != nil {
		checked[c.declared.file(proofName)] = p.Index == c.indexOf(c.start.Sequence) && describes(p, c.start) &&
			provesFirst(p, tlog.RecordHash(c.start.Hash[:]))
	}
	for name := range files {
		file, inside := strings.CutPrefix(name, c.declared.Node+"/")
		if tile, ok := parseTilePath(file); inside && ok {
			data, err := c.dir.read(name)
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // checkFiles reports a missing file
				return err
			}
			checked[name] = c.isAuthentic(tile, data)
		}
	}
	return nil
}

// describes reports whether the unauthenticated extra data of a proof is absent or is the receipt of its record.
func describes(p *checkpoint.Proof, of audit.Receipt) bool {
	return len(p.Extra) == 0 || string(p.Extra) == of.String()
}

// isAuthentic reports whether the signed tree has a tile with the given contents.
func (c *logVerifier) isAuthentic(tile tlog.Tile, data []byte) bool {
	const maxLevel = 63 / tileHeight
	if tile.L < 0 || tile.L > maxLevel {
		return false
	}
	count := c.tree.N >> (tile.L * tileHeight) // hashes at the tile's level
	if tile.N > count/tileWidth || tile.N*tileWidth+int64(tile.W) > count {
		return false
	}
	indexes := make([]int64, tile.W)
	for i := range indexes {
		indexes[i] = tlog.StoredHashIndex(tile.L*tileHeight, tile.N*tileWidth+int64(i))
	}
	want, err := c.tree.hashes.ReadHashes(indexes)
	if first := tile.N*tileWidth - c.indexOf(c.actual.First); err != nil && tile.L == 0 && first >= 0 &&
		c.report.checked[c.declared.file(hashesName)] {
		// A resumed export keeps the last tile of its earlier checkpoint, and has the lines instead of the full tile.
		want, err = c.dir.readLeaves(c.declared.Node, first, int64(tile.W))
	}
	var signed []byte
	for _, h := range want {
		signed = append(signed, h[:]...)
	}
	return err == nil && bytes.Equal(data, signed)
}
