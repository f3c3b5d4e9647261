package evidence

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// logVerifier verifies one node's exported audit log, stopping at the first failure.
type logVerifier struct {
	dir      exportDir
	report   *Report
	declared Part // record range according to the manifest
	actual   Log  // record range found in the files

	lines   *lineReader
	chain   audit.Chain
	tree    *signedTree         // nil without a valid checkpoint
	trusted *checkpoint.Trusted // nil unless the checkpoint satisfies the policy
	proof   *checkpoint.Proof   // inclusion proof for the first line, if its tile is unavailable

	start      audit.Receipt // the first line
	lineHashes hash.Hash     // digest of the hashes of all lines, as in the hashes file

	receipt audit.Receipt // record to look for; zero if none
	hash    [audit.HashBytes]byte
	text    []byte // log line of the receipt's record, without the newline

	leaves    []tlog.Hash // exported leaves of the current tile
	positions []linePosition
	firstLeaf int64 // tree index of leaves[0]

	attested attested
	extent   *audit.AttestedLog // attested records of the period; nil without an attestation
	tallies  tallyChecker
	observer logObserver // nil if none

	first, last recordTime // the first and last records that are signed and not withheld
	// removedByRetention reports that a retention rule removed the records before the first exported record.
	removedByRetention bool
}

func (c *logVerifier) run(policy *checkpoint.Policy) (err error) {
	if c.lines, err = c.dir.lines(c.declared.Node); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	defer func() { err = errors.Join(err, c.lines.close()) }()
	if err := c.openTree(policy); err != nil {
		return err
	}
	c.lineHashes = sha256.New()
	var line audit.Line // it escapes to the observer, so one serves all records
	for {
		text, err := c.lines.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		line, err = c.chain.Next(text)
		if err != nil {
			c.reportBrokenChain(err)
			return nil
		}
		if at := c.lines.position; at.line == 1 {
			if first := firstSequence(at.file); line.Sequence != first {
				c.addFinding(first, 0, at, fmt.Sprintf("found record %d instead", line.Sequence))
				return nil
			}
			c.report.checked[at.file] = true
		}
		if c.actual.First > 1 && string(line.Action) == "audit.remove" {
			c.removedByRetention = c.removedByRetention || bytes.Contains(text, fmt.Appendf(nil, "records up to %d,", c.actual.First-1))
		}
		if line.Sequence == c.receipt.Sequence {
			if c.hash = line.Hash; !line.Withheld {
				c.text = bytes.TrimSpace(bytes.Clone(text))
			}
		}
		if !c.addRecord(&line) {
			return nil
		}
		c.tallies.add(&line, text)
		if err := c.observe(&line, text); err != nil {
			return err
		}
	}
	if !c.verifyTile() {
		return nil
	}
	c.checkEnds()
	if n := c.tallies.unproven; n > 0 {
		c.addUnproven("%s: %d withheld records could belong to the export: no matching tally shows that they are "+
			"another tenant's; they were blanked, or written or exported by an earlier release", c.declared.Node, n)
	}
	if c.tallies.mismatch != "" {
		c.addUnproven("%s: %s", c.declared.Node, c.tallies.mismatch)
	}
	if c.tree == nil {
		return nil
	}
	return c.checkHelpers()
}

func (c *logVerifier) observe(line *audit.Line, text []byte) error {
	if c.observer == nil || line.Withheld {
		return nil
	}
	return c.observer.record(line, text)
}

// openTree loads and verifies the signed checkpoint and the inclusion proof for the first exported line.
func (c *logVerifier) openTree(policy *checkpoint.Policy) error {
	if policy == nil {
		return nil
	}
	name := c.declared.file(checkpointName)
	signed, err := c.dir.read(name)
	if errors.Is(err, fs.ErrNotExist) { // checkFiles adds a finding if the manifest lists it
		c.addUnproven("%s: the export has no signed checkpoint, so the log could have been rewritten", c.declared.Node)
		return nil
	}
	if err != nil {
		return err
	}
	// A checkpoint that the policy cannot vouch for may still show that the lines were modified.
	trusted, err := policy.Verify(signed)
	if err == nil {
		c.trusted = &trusted
	} else if c.report.addError(name, err); !errors.Is(err, checkpoint.ErrUnproven) {
		return nil
	}
	if c.tree, err = openTree(signed, c.declared.Node, &tileStore{dir: c.dir, node: c.declared.Node}); err != nil {
		c.report.addError(name, err)
		return nil
	}
	if c.report.checked[name] = true; c.trusted != nil {
		c.actual.Signed, c.actual.SignedAt = c.tree.lastSequence(), trusted.SignedAt
	}
	proof, err := c.dir.read(c.declared.file(proofName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if c.proof, err = checkpoint.ParseProof(proof); err == nil {
		if trusted, err = policy.Verify(c.proof.Checkpoint); err == nil && trusted.Origin != c.tree.Origin {
			err = fmt.Errorf("the proof belongs to log %q", trusted.Origin)
		}
	}
	if err != nil {
		if c.report.addError(c.declared.file(proofName), err); !errors.Is(err, checkpoint.ErrUnproven) {
			c.proof = nil
		}
	}
	return nil
}

func (c *logVerifier) addUnproven(format string, args ...any) {
	c.report.addUnproven(format, args...)
}

// addFinding adds a finding for a record or a range of records, with its position in the exported files.
func (c *logVerifier) addFinding(first, last uint64, at linePosition, problem string) {
	c.report.addFinding(Finding{Node: c.declared.Node, Record: first, Last: last, File: at.file, Line: at.line, Problem: problem})
}

// addRecord adds a record's hash to the Merkle tree tile that is being collected. If the record starts a new tile,
// addRecord first verifies the previous tile and returns false if that fails.
func (c *logVerifier) addRecord(line *audit.Line) bool {
	if c.actual.First == 0 {
		c.actual.First = line.Sequence
		c.start = audit.Receipt{Node: c.declared.Node, Sequence: line.Sequence, Hash: line.Hash}
	}
	c.lineHashes.Write(line.Hash[:])
	c.actual.Last = line.Sequence
	if line.Withheld {
		c.actual.Withheld++
	}
	if !c.inTree(line.Sequence) {
		return true
	}
	if !line.Withheld {
		if c.last.set(line); c.first.sequence == 0 {
			c.first.set(line)
		}
	}
	index := c.indexOf(line.Sequence)
	if index%tileWidth == 0 && !c.verifyTile() {
		return false
	}
	if len(c.leaves) == 0 {
		c.firstLeaf = index
	}
	c.addLeaf(line)
	return true
}

func (c *logVerifier) addLeaf(line *audit.Line) {
	c.leaves, c.positions = append(c.leaves, tlog.RecordHash(line.Hash[:])), append(c.positions, c.lines.position)
}

func (c *logVerifier) inTree(sequence uint64) bool {
	return c.tree != nil && sequence >= c.tree.first && sequence <= c.tree.lastSequence()
}

func (c *logVerifier) indexOf(sequence uint64) int64 { return int64(sequence - c.tree.first) } // #nosec G115 -- less than the size of the tree

// sequenceOf returns the sequence number of the record whose hash is c.leaves[leaf].
func (c *logVerifier) sequenceOf(leaf int) uint64 {
	return c.tree.first + uint64(c.firstLeaf) + uint64(leaf)
} // #nosec G115 -- indexes

// verifyTile checks the record hashes collected in c.leaves against the signed Merkle tree and clears them for the next
// tile. If the check fails, it adds a finding and returns false.
func (c *logVerifier) verifyTile() bool {
	if len(c.leaves) == 0 {
		return true
	}
	bad, end, err := c.findMismatch()
	switch {
	case errors.Is(err, errRemoved):
		c.addUnproven("%s: the Merkle tree tiles for records %d to %d were removed along with earlier records, so "+
			"these records are verified only by the hash chain",
			c.declared.Node, c.sequenceOf(0), c.sequenceOf(len(c.leaves)-1))
	case err != nil:
		c.report.addFinding(Finding{File: c.declared.Node, Problem: "cannot read the Merkle tree from " + checkpointName + " and tiles: " + err.Error()})
		return false
	case end > bad:
		c.addFinding(c.sequenceOf(bad), c.sequenceOf(end-1), c.positions[bad], problemRewritten)
		return false
	}
	c.leaves, c.positions = c.leaves[:0], c.positions[:0]
	return true
}

const problemRewritten = "the record was rewritten: it does not match the signed checkpoint"

// errRemoved indicates that a Merkle tree tile is unavailable because the node removed some of the records that it
// covers.
var errRemoved = errors.New("removed")

// findMismatch compares c.leaves with the signed Merkle tree. It returns the narrowest index range [bad, end) that is
// known to contain a mismatch, or end == 0 if all leaves match.
func (c *logVerifier) findMismatch() (bad, end int, err error) {
	if ok, err := c.proven(c.leaves); ok || err != nil {
		return 0, 0, err
	}
	signed, err := c.signedLeaves()
	switch {
	case err == nil:
		for i, h := range c.leaves {
			if signed[i] != h {
				return i, i + 1, nil
			}
		}
		return 0, 0, nil
	case !errors.Is(err, fs.ErrNotExist):
		return 0, 0, err
	case len(c.leaves) == tileWidth || c.provable(c.leaves):
		return 0, len(c.leaves), nil
	case c.proof != nil && c.proof.Index == c.firstLeaf && c.firstLeaf%tileWidth != 0:
		if !provesFirst(c.proof, c.leaves[0]) {
			return 0, 1, nil
		}
		return 0, 0, errRemoved
	}
	return 0, 0, err
}

// signedLeaves returns the authentic record hashes of the current tile, starting at c.firstLeaf, for comparison with
// c.leaves.
func (c *logVerifier) signedLeaves() ([]tlog.Hash, error) {
	leaves, err := c.tree.leaves(c.firstLeaf, c.firstLeaf+int64(len(c.leaves)))
	if !errors.Is(err, fs.ErrNotExist) {
		return leaves, err
	}
	kept, problem := c.dir.readLeaves(c.declared.Node, int64(c.sequenceOf(0)-c.declared.First), (c.firstLeaf|(tileWidth-1))+1-c.firstLeaf) // #nosec G115 -- an index
	if problem == nil {
		if ok, problem := c.proven(kept); ok && problem == nil {
			return kept, nil
		}
	}
	return nil, err
}

// proven reports whether the given record hashes are authentic. The hashes must extend from c.firstLeaf to the end of a
// Merkle tree tile. A full tile is checked against the signed tree. A partial tile is checked against the inclusion
// proof of the first exported line.
func (c *logVerifier) proven(leaves []tlog.Hash) (bool, error) {
	if len(leaves) == tileWidth {
		want, err := c.tree.tile(c.firstLeaf >> tileHeight)
		return err == nil && subtreeHash(leaves) == want, err
	}
	return c.provable(leaves) && provesLeaves(c.proof, leaves), nil
}

// provable reports whether the inclusion proof of the first exported line can verify the given leaf hashes. This
// requires that the hashes start at that line and end at a tile boundary.
func (c *logVerifier) provable(leaves []tlog.Hash) bool {
	return c.proof != nil && c.proof.Index == c.firstLeaf && (c.firstLeaf+int64(len(leaves)))%tileWidth == 0
}

func provesFirst(p *checkpoint.Proof, leaf tlog.Hash) bool {
	signed, err := checkpoint.Parse(p.Checkpoint)
	return err == nil && tlog.CheckRecord(p.Hashes, signed.N, signed.Hash, p.Index, leaf) == nil
}

// provesLeaves reports whether p, an inclusion proof for leaves[0], also verifies the other leaves up to the end of the
// tile. It compares the sibling hashes in the proof with the subtrees that those leaves form.
func provesLeaves(p *checkpoint.Proof, leaves []tlog.Hash) bool {
	if signed, err := checkpoint.Parse(p.Checkpoint); err != nil || p.Index+int64(len(leaves)) > signed.N || !provesFirst(p, leaves[0]) {
		return false
	}
	for height := range tileHeight {
		if n := p.Index >> height; n&1 == 0 { // right sibling
			from := (n+1)<<height - p.Index
			if subtreeHash(leaves[from:from+1<<height]) != p.Hashes[height] {
				return false
			}
		}
	}
	return true
}

// reportBrokenChain adds a finding for the first invalid record after a hash chain error. If an attacker rewrote a line
// and recomputed its hash, the chain breaks only at the next line. The signed Merkle tree is therefore used to
// determine which line was modified.
func (c *logVerifier) reportBrokenChain(problem error) {
	at, due := c.lines.position, c.chain.NextSequence()
	if errors.Is(problem, audit.ErrBrokenChain) && len(c.leaves) > 0 {
		if bad, end, err := c.findMismatch(); err == nil && end > bad {
			c.addFinding(c.sequenceOf(bad), c.sequenceOf(end-1), c.positions[bad], problemRewritten)
			return
		}
	}
	if due == 0 {
		due = firstSequence(at.file)
	}
	c.addFinding(due, 0, at, problem.Error())
}
