package evidence

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// Proven is the result of verifying an inclusion proof.
type Proven struct {
	Receipt string `json:"receipt"` // identifies the included record
	Log     string `json:"log"`     // checkpoint origin
	Records int64  `json:"records"` // tree size at the checkpoint
}

// VerifyProof verifies a record's inclusion proof (c2sp.org/tlog-proof) against want.Policy. want.Receipt may be empty
// if the proof embeds a receipt.
func VerifyProof(file []byte, want Check) (*Proven, error) {
	p, err := checkpoint.ParseProof(file)
	if err != nil {
		return nil, err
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
	signed, err := p.Check(receipt.Hash[:], policy)
	if err != nil {
		return nil, err
	}
	tree, err := openTree(p.Checkpoint, receipt.Node, nil)
	if err != nil {
		return nil, err
	}
	if at := tree.first + uint64(p.Index); at != receipt.Sequence { // #nosec G115 -- an index of the tree
		return nil, fmt.Errorf("the proof is for record %d, but the receipt is for record %d", at, receipt.Sequence)
	}
	return &Proven{Receipt: receipt.String(), Log: signed.Origin, Records: signed.N}, nil
}

// String returns the result as multiline text.
func (p *Proven) String() string {
	node, number, _ := strings.Cut(p.Receipt, "/")
	number, hash, _ := strings.Cut(number, "/")
	return fmt.Sprintf("record %s of %s, with hash %s, is included in log %s\nthe signed checkpoint covers %d "+
		"records\n", number, node, hash, p.Log, p.Records)
}
