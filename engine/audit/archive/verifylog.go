package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// logVerifier verifies one archived log. After a gap or a finding, it continues with the next part.
type logVerifier struct {
	*verifier
	logID

	policy *checkpoint.Policy
	result Log
	chain  audit.Chain
	next   uint64 // the expected record; 0 if unknown
	signed uint64 // the last record that a checkpoint covers
	// pending is the first record that no trusted checkpoint covers yet, or 0. The hash chain lets a later part vouch
	// for one that was written while a witness was unavailable.
	pending uint64
	reason  error // why the records are pending
}

func (v *logVerifier) run(ctx context.Context) error {
	parts, err := v.list(ctx)
	if err != nil {
		return err
	}
	v.result = Log{Cluster: v.cluster, Node: v.node}
	if len(parts) == 0 {
		v.addUnproven("%q has no records", v.dir())
		return nil
	}
	if err := v.loadPolicy(ctx, parts); err != nil {
		return err
	}
	if v.policy == nil {
		v.Findings = append(v.Findings, v.dir()+": no file has a valid trust policy")
		return nil
	}
	v.expectMembers(v.policy, v.cluster)
	if n := v.startedBefore(ctx, parts); n > 0 {
		parts = parts[n-1:]
	} else if v.next = v.start; v.start > 1 {
		v.addUnproven("%s: the node lost records and restarted its log at record %d", v.node, v.start)
	}
	for _, first := range parts {
		if v.reachedEnd() && v.pending == 0 {
			break
		}
		if err := v.addPart(ctx, first); err != nil {
			return err
		}
	}
	if v.next > 0 && v.next <= v.signed && !v.reachedEnd() {
		v.addUnproven("%s: records %d to %d were signed but are not in the archive; it was truncated, or an upload did "+
			"not finish", v.node, v.next, v.signed)
	}
	v.reportPending()
	if v.result.First > 0 {
		v.Logs = append(v.Logs, v.result)
	}
	return nil
}

func (v *logVerifier) reachedEnd() bool { return !v.To.IsZero() && !v.result.LastTime.Before(v.To) }

func (v *logVerifier) list(ctx context.Context) (all []uint64, err error) {
	entries, err := v.store.List(ctx, v.dir())
	for _, entry := range entries {
		parts, foreign, err := v.listParts(ctx, v.store, entry)
		if err != nil {
			return nil, err
		}
		all = append(all, parts...)
		v.addForeign(foreign...)
	}
	return all, err
}

// loadPolicy selects the trusted policy, or else the newest valid one in the log's parts.
func (v *logVerifier) loadPolicy(ctx context.Context, parts []uint64) error {
	if v.policy = v.Policy; v.policy != nil {
		return nil
	}
	for _, first := range slices.Backward(parts) {
		p, err := readPart(ctx, v.store, v.partName(first))
		if errors.Is(err, errDamaged) {
			continue
		} else if err != nil {
			return err
		}
		if policy, err := checkpoint.ParsePolicy([]byte(p.Policy)); err == nil {
			v.policy, v.result.OwnPolicy = policy, fmt.Sprintf("%x", sha256.Sum256([]byte(p.Policy)))
			break
		}
	}
	return nil
}

// startedBefore returns the number of parts that start before the period. The caller verifies the last of them, so a
// forged time cannot hide records. An unreadable part does not count, so that it is read again and reported.
func (v *logVerifier) startedBefore(ctx context.Context, parts []uint64) int {
	if v.From.IsZero() {
		return 0
	}
	return sort.Search(len(parts), func(i int) bool {
		p, err := readPart(ctx, v.store, v.partName(parts[i]))
		if err != nil {
			return true
		}
		line, err := new(audit.Chain).Next(p.lines[:bytes.IndexByte(p.lines, '\n')+1])
		return err != nil || !timeOf(&line).Before(v.From)
	})
}

func timeOf(line *audit.Line) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, string(line.Time)) // a node signs only valid times
	return at
}

func (v *logVerifier) addPart(ctx context.Context, first uint64) error {
	if v.next > 0 && first > v.next {
		v.addUnproven("%s: records %d to %d are not in the archive; their files were deleted, or the node removed them "+
			"before they were archived", v.node, v.next, first-1)
		v.breakChain()
	}
	name := v.partName(first)
	p, err := readPart(ctx, v.store, name)
	if errors.Is(err, errDamaged) {
		v.addFinding(err.Error())
		return nil
	} else if err != nil {
		return err
	}
	last, selected, err := v.checkLines(p.lines, first)
	if err == nil {
		err = v.checkProof(p.Proof, first, &last)
	}
	if err != nil {
		v.addFinding(name + ": " + err.Error())
		return nil
	}
	if v.result.First == 0 {
		v.result.First = first
	}
	v.result.Last, v.result.LastTime, v.next = last.Sequence, timeOf(&last), last.Sequence+1
	if len(selected) > 0 {
		_, err = v.Records.Write(selected)
	}
	return err
}

// checkLines verifies the hash chain of a part. It returns the last record, and the lines for Check.Records.
func (v *logVerifier) checkLines(lines []byte, sequence uint64) (last audit.Line, selected []byte, err error) {
	for text := range bytes.Lines(lines) {
		if last, err = v.chain.Next(text); err != nil {
			return last, nil, fmt.Errorf("record %d: %w", sequence, err)
		}
		if last.Withheld || last.Sequence != sequence {
			return last, nil, fmt.Errorf("record %d was removed or blanked", sequence)
		}
		if v.Receipt.Node == v.node && v.Receipt.Sequence == sequence {
			if v.receiptFound = true; v.Receipt.Hash != last.Hash {
				return last, nil, fmt.Errorf("record %d does not match the receipt; one of them was altered", sequence)
			}
		}
		if v.Records != nil {
			if at := timeOf(&last); !at.Before(v.From) && (v.To.IsZero() || at.Before(v.To)) {
				selected = append(selected, text...)
			}
		}
		sequence++
	}
	return last, selected, nil
}

// checkProof returns an error if a part contradicts its checkpoint. If signatures are missing, the part is pending.
func (v *logVerifier) checkProof(text string, first uint64, last *audit.Line) error {
	proof, err := checkpoint.ParseProof([]byte(text))
	if err != nil {
		return err
	}
	head, err := checkpoint.Parse(proof.Checkpoint)
	if err != nil {
		return err
	}
	if head.Origin != v.origin() || proof.Index != v.index(last.Sequence) ||
		tlog.CheckRecord(proof.Hashes, head.N, head.Hash, proof.Index, tlog.RecordHash(last.Hash[:])) != nil {
		return errors.New("the records do not match the signed checkpoint: they were rewritten, truncated or moved")
	}
	trusted, err := v.policy.Verify(proof.Checkpoint)
	if err == nil {
		err = trusted.CoversIndex(v.index(first))
	}
	switch {
	case err == nil:
		if v.pending > 0 && trusted.CoversIndex(v.index(v.pending)) == nil {
			v.pending = 0
		}
		v.reportPending()
	case !errors.Is(err, checkpoint.ErrUnproven):
		return err
	case v.pending == 0:
		v.pending, v.reason = first, err
	}
	v.signed = max(v.signed, v.end(head))
	return nil
}

func (v *logVerifier) reportPending() {
	if v.pending > 0 {
		v.addUnproven("%s: records %d to %d: %v", v.node, v.pending, v.result.Last, v.reason)
	}
	v.pending = 0
}

// breakChain makes the next part stand on its own checkpoint.
func (v *logVerifier) breakChain() {
	v.reportPending()
	v.chain, v.next = audit.Chain{}, 0
}

func (v *logVerifier) addFinding(text string) {
	v.Findings = append(v.Findings, text)
	v.breakChain()
}
