package evidence

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// Proven is the result of verifying an inclusion proof.
type Proven struct {
	Receipt string `json:"receipt"` // identifies the included record
	Log     string `json:"log"`     // checkpoint origin
	Records int64  `json:"records"` // tree size at the checkpoint
	// SignedAt is when the checkpoint was cosigned, or zero if the trust policy lists none of its cosigners.
	SignedAt time.Time `json:"signed_at,omitzero"`
}

// ProofError means that a well-formed inclusion proof did not pass verification.
type ProofError struct {
	Verdict Verdict // Tampered or Incomplete
	Err     error
}

func (e *ProofError) Error() string { return e.Err.Error() }
func (e *ProofError) Unwrap() error { return e.Err }

// VerifyProof verifies a record's inclusion proof (c2sp.org/tlog-proof) against want.Policy. want.Receipt may be empty
// if the proof embeds a receipt. The error is a *ProofError unless an input is malformed.
func VerifyProof(file []byte, want Check) (*Proven, error) {
	p, err := checkpoint.ParseProof(file)
	if err != nil {
		return nil, err
	}
	if want.Sealer != "" || want.Sealed {
		return nil, errors.New("a proof has no seal; only an evidence pack has one")
	}
	if want.Policy == nil {
		return nil, errors.New("a trust policy is required to verify a proof")
	}
	policy, err := checkpoint.ParsePolicy(want.Policy)
	if err != nil {
		return nil, err
	}
	receipt, err := audit.ParseReceipt(cmp.Or(want.Receipt, string(p.Extra)))
	if err != nil {
		return nil, errReceipt
	}
	signed, err := verifyInclusion(file, receipt, policy)
	if err != nil {
		var r Report
		r.addError("", err)
		return nil, &ProofError{Verdict: r.decide(), Err: err}
	}
	return &Proven{Receipt: receipt.String(), Log: signed.Origin, Records: signed.N, SignedAt: signed.SignedAt}, nil
}

// verifyEmbedded is verifyInclusion for a proof within an export, which may carry no data other than its receipt.
func verifyEmbedded(proof string, receipt audit.Receipt, policy *checkpoint.Policy) (checkpoint.Trusted, error) {
	if p, err := checkpoint.ParseProof([]byte(proof)); err == nil && !describes(p, receipt) {
		return checkpoint.Trusted{}, errors.New("the proof's 'extra' line is not the receipt of its record")
	}
	return verifyInclusion([]byte(proof), receipt, policy)
}

// verifyInclusion verifies that a proof file includes the receipt's record in a checkpoint that satisfies the policy.
func verifyInclusion(file []byte, receipt audit.Receipt, policy *checkpoint.Policy) (none checkpoint.Trusted, err error) {
	p, err := checkpoint.ParseProof(file)
	if err != nil {
		return none, err
	}
	tree, err := openTree(p.Checkpoint, receipt.Node, nil)
	if err != nil {
		return none, err
	}
	if at := tree.first + uint64(p.Index); at != receipt.Sequence { // #nosec G115 -- an index of the tree
		return none, fmt.Errorf("the proof is for record %d, but the receipt is for record %d", at, receipt.Sequence)
	}
	if _, err := p.Check(receipt.Hash[:], policy); err != nil {
		return none, err
	}
	return policy.Verify(p.Checkpoint)
}

// String returns the result as multiline text.
func (p *Proven) String() string {
	node, number, _ := strings.Cut(p.Receipt, "/")
	number, hash, _ := strings.Cut(number, "/")
	text := fmt.Sprintf("record %s of %s, with hash %s, is included in log %s\nthe signed checkpoint covers %d "+
		"records\n", number, node, hash, p.Log, p.Records)
	if !p.SignedAt.IsZero() {
		text += "signed at: " + formatTime(p.SignedAt) + "\n"
	}
	return text
}
