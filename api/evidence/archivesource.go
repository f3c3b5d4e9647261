package evidence

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/archive"
	"cryptoserve/engine/audit/checkpoint"
)

// This file feeds FindReads from an audit archive, which has no attestation; see archivefacts.go for its replacement.
//
// Nothing reveals that an archive's newest files were deleted. A proof therefore has a horizon, which is the end of the
// period or the table's last change, whichever is later. Every log must reach it, and once its cosigners have dated it past
// the horizon, its later records count only through their fingerprints. Deleting the newest files then either leaves the
// verdicts alone, or leaves a gap before the horizon.

// archiveSource is the directory of an audit archive.
type archiveSource string

func (archiveSource) guessSubject(idOrName string) subject { return subject{id: idOrName} }

func (dir archiveSource) verify(policy []byte, scan *readScan) (*evidenceFacts, error) {
	trusted, err := checkpoint.ParsePolicy(policy)
	if err != nil {
		return nil, err
	}

	root, err := openExportDir(string(dir))
	if err != nil {
		return nil, err
	}
	defer func() { _ = root.Close() }() // read-only

	observer := newArchiveScan(trusted, scan)
	scan.begin("")
	report, err := archive.Verify(context.Background(), archiveFiles{root}, archive.Check{Policy: trusted, Observer: observer})
	if err != nil {
		return nil, fmt.Errorf("read the audit archive in %s: %w", dir, err)
	}

	if !slices.ContainsFunc(observer.logs, func(l *archivedLog) bool { return l.last > 0 }) {
		return nil, noVerifiedRecords(report)
	}
	return observer.facts(), nil
}

func noVerifiedRecords(report *archive.Report) error {
	const text = "the trust policy verifies no record of the archive; pass a --policy of the cluster that wrote it"
	if problems := slices.Concat(report.Findings, report.Unproven); len(problems) > 0 {
		return fmt.Errorf("%s (%s)", text, oneLine(problems[0]))
	}
	return errors.New(text)
}

// archiveScan passes an archive's verified records to a readScan, and notes what they show about the cluster.
type archiveScan struct {
	policy  *checkpoint.Policy
	known   []string // the nodes that the policy lists for any time
	reads   *readScan
	horizon time.Time

	history clusterHistory
	logs    []*archivedLog // the last one is being read
}

func newArchiveScan(policy *checkpoint.Policy, reads *readScan) *archiveScan {
	horizon := reads.span.To
	return &archiveScan{
		policy: policy, known: policy.Members("", unixEpoch, time.Time{}), reads: reads,
		horizon: horizon, history: newClusterHistory(horizon),
	}
}

// unixEpoch is a start that makes Policy.Members include the clusters that a site was restored from.
var unixEpoch = time.Unix(0, 0)

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// BeginLog skips the logs that the policy cannot verify. Whether they are needed depends only on the other logs, because
// a directory can be deleted.
func (s *archiveScan) BeginLog(cluster, node string) bool {
	if !slices.Contains(s.known, node) {
		return false
	}

	s.logs = append(s.logs, &archivedLog{cluster: cluster, node: node})
	return true
}

func (s *archiveScan) Verified(lines []byte, signedAt time.Time) error {
	log := s.logs[len(s.logs)-1]
	log.signedAt = signedAt

	var chain audit.Chain
	var line audit.Line // it escapes, so one serves all records
	for text := range bytes.Lines(lines) {
		var err error
		if line, err = chain.Next(text); err != nil {
			return err
		}
		if err := s.record(log, &line, text); err != nil {
			return err
		}
	}

	if log.passedAt.IsZero() && !log.end().Before(s.horizon) {
		log.passedAt = signedAt
	}
	return nil
}

func (s *archiveScan) record(log *archivedLog, line *audit.Line, text []byte) error {
	var at time.Time
	if err := at.UnmarshalText(line.Time); err != nil {
		return fmt.Errorf("%s: record %d has an invalid time: %w", log.node, line.Sequence, err)
	}

	log.add(line, at)
	if err := s.history.add(log.cluster, line, text, at); err != nil {
		return err
	}

	if steppedBack(log.skippedAt, at) {
		log.steppedBack = true
	}

	datedLater := at.Sub(s.horizon) > reorderLimit
	if datedLater && log.followsHorizon() && hidesValues(line) {
		log.skippedAt = latest(log.skippedAt, at)
		return nil
	}
	return s.reads.record(line, text)
}

func (s *archiveScan) EndLog(last uint64, findings []string) {
	log := s.logs[len(s.logs)-1]
	log.unverifiedTail = last > log.last
	log.damage = findings
	s.reads.endLog()
}

// hidesValues reports whether a record shows that ciphertexts may have been read or produced without a fingerprint.
func hidesValues(line *audit.Line) bool {
	disclosure := disclosureOf(line.Action)
	produces := disclosure == rbac.Rewraps || rbac.Action(line.Action).Encrypts()
	switch {
	case !tookEffect(line):
		return false
	case disclosure == rbac.DisclosesKey, returnsPublicKey(line):
		return true
	case !produces:
		return false
	}

	for operation := range line.Operations() {
		if !operation.Failed && operation.Fingerprints.IsZero() {
			return true
		}
	}
	return false
}
