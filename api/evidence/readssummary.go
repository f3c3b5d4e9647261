package evidence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Reason says why a row's status is unknown.
type Reason string

// Reason values.
const (
	ReasonUnproven     Reason = "unproven"
	ReasonUnparsable   Reason = "unparsable"
	ReasonNoValue      Reason = "no-value"
	ReasonOtherContext Reason = "other-context"
	ReasonUnknownKey   Reason = "unknown-key"
	ReasonHeaderless   Reason = "headerless"
	ReasonChanged      Reason = "changed"
	ReasonNull         Reason = "null"
	ReasonPublicKey    Reason = "public-key"
)

var reasonTexts = map[Reason]string{
	ReasonUnproven: "no read matches the row, but the evidence cannot rule one out; see below",
	ReasonUnparsable: "a value is not a ciphertext in a known form; leave out plaintext columns, export binary " +
		"columns as hex or base64, remove padding, and supply each ciphertext as a value of its own",
	ReasonNoValue:      "the row has only empty or NULL values; add its earlier values from a backup",
	ReasonOtherContext: "a value belongs to another context; run the command for that context",
	ReasonUnknownKey: "the evidence does not know a value's key version, which may be another cluster's; close any " +
		"gap below, or use an evidence pack from 'cryptoserve audit report', which lists all versions, or that cluster's evidence",
	ReasonHeaderless: "a value does not name its context, and the tenant has used KMIP keys, message keys or encryption " +
		"without fingerprints elsewhere, or the subject has unmatched reads there; for unmatched reads, add the values " +
		"of the other contexts, and otherwise treat the row as read",
	ReasonChanged: "a value was encrypted since the period began, so the row may have had another one that was read; " +
		"add its earlier values under its ID to see whether they were, and treat it as read until your own records clear it",
	ReasonNull: "the row has a NULL, which may have replaced a value that was read, because a read is unmatched or " +
		"matches a value that could be convergent; add earlier values from history tables or backups, and leave out the " +
		"NULLs that never had a value",
	ReasonPublicKey: "a value may be for the public key of a named key or a hybrid context, with which anyone can encrypt " +
		"without a record, so the row may have changed; treat it as read until your own records clear it",
}

// readLimits is what no audit log can show.
var readLimits = []string{
	"columns and rows that were not supplied, and values that the dump truncated",
	"values that were concatenated, or padded with other bytes than zeros or spaces, and so end differently when read",
	"changes after the dump, which must be from after the period",
	"wrong clocks, on the nodes or where the dump was made, which move reads and changes across the given times",
	"an old ciphertext that was put back into a row, as by a database restore, or copied there from another row",
	"a value that was erased from a row, or replaced before the period, if it is supplied only under another ID",
	"encryption and decryption with keys that exist elsewhere, such as imported keys",
	"keys, including public ones, that were obtained, and streams that were started, before the evidence or its fingerprints begin",
	"reads from a restored copy of the cluster, or from nodes that kept serving after a promotion or a forced new cluster",
	"reads whose records an undetected rollback of all disks erased, unless an external witness had signed them",
	"guesses that were confirmed through blind indexes or convergent encryption",
	"plaintext that was copied, whether to another row, a cache or a log, or by another subject",
}

const limitHeaderless = "whether values without a header, such as vault:v1:..., are this cluster's and tenant's"

const limitEarlierDump = `what the unmatched reads returned: "present values not read" is weaker than ` +
	`"not read", because they may be of an earlier dump, which can hold earlier or identical plaintexts of those rows`

// ReadsSummary states what FindReads found, and what it could not prove.
type ReadsSummary struct {
	Subject string `json:"subject"` // ID
	Tenant  string `json:"tenant"`
	Context string `json:"context"`
	Period  Period `json:"period"`
	// TableChanged is the time of the table's last change, as stated or assumed. Every log must reach it.
	TableChanged time.Time `json:"table_changed"`
	// Evidence is the verdict of verification: Verified or Incomplete.
	Evidence Verdict `json:"evidence"`
	// EvidenceFrom and EvidenceTo are the exported period. A zero time is an open end.
	EvidenceFrom time.Time `json:"evidence_from,omitzero"`
	EvidenceTo   time.Time `json:"evidence_to,omitzero"`
	// LogEnds lists the logs that the proof needs from an audit archive. It is empty for an export.
	LogEnds []LogEnd `json:"log_ends,omitempty"`

	// Reads counts the subject's reads in the context and period, and Unmatched those that match no value of the table.
	Reads     uint64 `json:"reads"`
	Unmatched uint64 `json:"unmatched_reads"`

	Rows           int            `json:"rows"`
	Read           int            `json:"read"`
	NotRead        int            `json:"not_read"`
	PresentNotRead int            `json:"present_values_not_read"`
	Unknown        int            `json:"unknown"`
	UnknownReasons map[Reason]int `json:"unknown_reasons"` // number of rows by reason

	// Unproven lists why no row can be proven not read.
	Unproven []string `json:"unproven"`
	// Limits lists what no audit log can show.
	Limits []string `json:"limits"`

	clearsNoRow bool // Unproven has a cause other than unmatched reads
}

func summarize(scan *readScan, facts *evidenceFacts, m *matches) ReadsSummary {
	s := ReadsSummary{
		Subject: scan.subject.id, Tenant: scan.subject.tenant, Context: scan.query.Context, Period: scan.query.Period,
		TableChanged: scan.query.lastChange().UTC(),
		Evidence:     facts.verdict, EvidenceFrom: facts.span.From, EvidenceTo: facts.span.To, LogEnds: facts.ends,
		Reads: m.reads, Unmatched: m.unmatched,
		UnknownReasons: map[Reason]int{}, Unproven: []string{}, Limits: slices.Concat(readLimits, facts.limits),
	}
	s.checkEvidence(scan, facts)
	s.checkLogs(scan, facts)
	s.checkUnseen(scan, facts, m)
	s.checkDump(scan.query, m)
	s.clearsNoRow = len(s.Unproven) > 0

	if m.unmatched > 0 {
		s.addUnproven("%d of the subject's reads match no supplied ciphertext; add the context's other columns and "+
			"tables, and earlier values from history tables or backups, and check that no value is truncated, padded "+
			"or concatenated", m.unmatched)
		s.Limits = append(s.Limits, limitEarlierDump)
	}
	if m.unmatchedEarlier > 0 {
		s.addUnproven("the unmatched reads include %d from streams that started before the period and did not complete, "+
			"so the log cannot show when they ended; %s", m.unmatchedEarlier,
			facts.nextStep("add their ciphertexts, or export with a later start"))
	}
	return s
}

// checkDump notes a dump that ended before the period did. An unmatched read may then be of any row's later value. The
// stated last change does not matter here, because a table can stop changing long before it is dumped.
func (s *ReadsSummary) checkDump(q *ReadsQuery, m *matches) {
	if m.unmatched > 0 && q.TableDumped.Before(q.Period.To) {
		s.addUnproven("the dump is from %s, before the period's end, so the unmatched reads may be of rows that changed "+
			"afterward; dump the table again, or choose an end before the dump", formatMilliseconds(q.TableDumped))
	}
}

// checkUnseen notes each way in which a value could have been read or written without a record that names it.
func (s *ReadsSummary) checkUnseen(scan *readScan, facts *evidenceFacts, m *matches) {
	olderKey := facts.nextStep("if no key from before a certain time is still held, export from that time")

	if scan.keyRecord != "" {
		s.addUnproven("the subject obtained a key of this context (%s), and no log shows what it decrypted with that key; %s",
			scan.keyRecord, olderKey)
	}
	if scan.otherKeyRecord != "" {
		s.addUnproven("another subject obtained a key of this context (%s), so any row could have changed without a "+
			"record; %s", scan.otherKeyRecord, olderKey)
	}
	if write, found := scan.unnamedWrite(); found {
		s.addUnproven("an encryption since the period began has no fingerprint (%s), so any row could have changed; %s",
			write, facts.nextStep("finalize the upgrade if it is pending, after which later periods can be proven"))
	}
	if m.unidentified > 0 {
		s.addUnproven("%d of the subject's reads have no fingerprint, so they could be of any row; %s", m.unidentified,
			facts.nextStep("choose a later start, or export with an earlier one if a stream began before the evidence"))
	}
}

// checkEvidence notes each way in which the evidence could lack one of the subject's reads, or a change of the table.
func (s *ReadsSummary) checkEvidence(scan *readScan, facts *evidenceFacts) {
	s.Unproven = append(s.Unproven, facts.gaps...)

	// A marker of relaxed audit can be anywhere in the second of a lost record.
	needed := scan.seconds
	if covered := facts.covered; covered == nil {
		s.addUnproven("the evidence covers no period for all nodes")
	} else if needed.From.Before(covered.From) || needed.To.After(covered.To) {
		s.addUnproven("the evidence covers the time %s, but not all of the time %s; %s",
			describePeriod(covered.From, covered.To, ""), describePeriod(needed.From, needed.To, ""), facts.widen)
	} else if covered.To.Before(s.TableChanged) {
		s.addUnproven("the evidence ends at %s, but the table may have changed until %s; %s",
			formatMilliseconds(covered.To), formatMilliseconds(s.TableChanged), facts.extend)
	}

	switch {
	case facts.tenant == "" && !facts.allTenants:
		s.addUnproven("the evidence has no attestation of its scope; export the period again")
	case facts.tenant != s.Tenant && !facts.allTenants:
		s.addUnproven("the evidence was not exported for the subject's tenant, %s; export it as a user of that tenant", s.Tenant)
	case facts.fingerprintsSince == nil:
		s.addUnproven("the evidence does not show since when the cluster has recorded fingerprints; %s",
			facts.nextStep("finalize its upgrade, after which later periods can be proven"))
	case needed.From.Before(*facts.fingerprintsSince):
		s.addUnproven("the cluster has recorded fingerprints only since its upgrade, site restore or disk rollback at %s; choose a later start",
			formatTime(*facts.fingerprintsSince))
	}
}

// formatMilliseconds formats a time that must be told from another one in the same second.
func formatMilliseconds(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// checkLogs notes each node whose records may be lost although the evidence is verified. Records from before the period
// matter too, because they can show a message key or the start of a stream.
func (s *ReadsSummary) checkLogs(scan *readScan, facts *evidenceFacts) {
	for i, log := range facts.logs {
		outlasts := false
		if i < len(scan.logs) {
			scanned := &scan.logs[i]
			outlasts = scanned.span.ended()

			if scanned.relaxed > 0 && scanned.relaxed < scanned.span.after {
				s.addUnproven("%s used relaxed audit at %s, so a crash could have lost records; later periods "+
					"can be proven from an export that starts after it was turned off", log.node, formatTime(scanned.relaxedAt))
			}
		}

		if log.lostTail != "" && !outlasts {
			s.addUnproven("%s: %s; choose a start after its removal, for the export too", log.node, oneLine(log.lostTail))
		}
	}
}

func (s *ReadsSummary) addUnproven(format string, args ...any) {
	s.Unproven = append(s.Unproven, fmt.Sprintf(format, args...))
}

func (s *ReadsSummary) count(row rowResult) {
	s.Rows++
	switch row.status(s.Unmatched) {
	case RowRead:
		s.Read++
	case RowNotRead:
		s.NotRead++
	case RowPresentNotRead:
		s.PresentNotRead++
	case RowUnknown:
		s.Unknown++
		s.UnknownReasons[row.reason]++
	}
}

// String returns the summary as multiline text.
func (s *ReadsSummary) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "subject:   %s of tenant %s\n", s.Subject, s.Tenant)
	fmt.Fprintf(&b, "context:   %s\n", s.Context)
	fmt.Fprintf(&b, "period:    %s\n", describePeriod(s.Period.From, s.Period.To, ""))
	fmt.Fprintf(&b, "table:     unchanged since %s\n", formatTime(s.TableChanged))
	fmt.Fprintf(&b, "evidence:  %s, %s\n", s.Evidence, describePeriod(s.EvidenceFrom, s.EvidenceTo, "the time of the export"))
	for _, end := range s.LogEnds {
		fmt.Fprintf(&b, "log:       %s\n", oneLine(end.String()))
	}
	fmt.Fprintf(&b, "reads:     %d, of which %d unmatched\n", s.Reads, s.Unmatched)
	fmt.Fprintf(&b, "rows:      %d read, %d not read, %d unknown", s.Read, s.NotRead, s.Unknown)
	if s.PresentNotRead > 0 {
		fmt.Fprintf(&b, ", %d %s", s.PresentNotRead, RowPresentNotRead)
	}
	b.WriteString("\n")

	for _, reason := range slices.Sorted(maps.Keys(s.UnknownReasons)) {
		fmt.Fprintf(&b, "  %d %s: %s\n", s.UnknownReasons[reason], reason, reasonTexts[reason])
	}
	for _, text := range s.Unproven {
		fmt.Fprintf(&b, "not proven: %s\n", text)
	}

	b.WriteString("\"not read\" holds for the supplied values. No audit log can show:\n")
	for _, text := range s.Limits {
		fmt.Fprintf(&b, "  - %s\n", text)
	}
	return b.String()
}
