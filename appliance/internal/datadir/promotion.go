package datadir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// PromotionFile holds the Promotion with which this node last forced a new cluster.
	PromotionFile = "promotion.json"
	// supersessionFile holds the Supersession.
	supersessionFile = "superseded.json"
	// credentialHashFile caches the SHA-256 of the force-new credential from the replicated state, which a node that
	// starts without a quorum may be unable to replay.
	credentialHashFile = "force-new.sha256" // #nosec G101 -- a file name
)

// Promotion is a node's statement that it has forced a new cluster with 'promote' or 'force-new'. It is also a peer RPC
// message.
type Promotion struct {
	ID    string `json:"id"`    // random; distinguishes repeated promotions of one node
	Node  string `json:"node"`  // ID of the promoted node
	Proof []byte `json:"proof"` // shows that the operator had the force-new credential
}

// Supersession records the promotions of other members that this node knows of.
type Supersession struct {
	// Stopped means that the node must not serve. By and Name identify the promotion and the promoted node, and are
	// empty if the file is damaged.
	Stopped bool       `json:"stopped"`
	By      *Promotion `json:"by,omitempty"`
	Name    string     `json:"name,omitempty"`
	// Overridden lists the IDs of the promotions that an operator has overridden on this node.
	Overridden []string `json:"overridden,omitempty"`
}

// WritePromotion records that this node is about to force a new cluster.
func (d Dir) WritePromotion(p *Promotion) error { return d.writeIndented(PromotionFile, p) }

// ReadPromotion returns this node's latest promotion, or nil if none is recorded.
func (d Dir) ReadPromotion() (*Promotion, error) {
	raw, err := os.ReadFile(d.Path(PromotionFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var p Promotion
	if err := json.Unmarshal(raw, &p); err != nil {
		return nil, err
	}
	return &p, nil
}

// WriteSupersession replaces the record of other members' promotions.
func (d Dir) WriteSupersession(s *Supersession) error {
	err := d.writeIndented(supersessionFile, s)
	// A full disk still has room for an empty file, which also keeps the node stopped.
	if err != nil && s.Stopped && atomicfile.Empty(d.Path(supersessionFile)) == nil {
		return nil
	}
	return err
}

// ReadSupersession returns the record of other members' promotions. A damaged file keeps the node stopped.
func (d Dir) ReadSupersession() (*Supersession, error) {
	var s Supersession
	raw, err := os.ReadFile(d.Path(supersessionFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case json.Unmarshal(raw, &s) != nil:
		s = Supersession{Stopped: true}
	}
	return &s, nil
}

// CredentialHash returns the cached SHA-256 of the force-new credential, or nil.
func (d Dir) CredentialHash() []byte {
	hash, _ := os.ReadFile(d.Path(credentialHashFile)) // it is only a cache
	return hash
}

// WriteCredentialHash caches the SHA-256 of the force-new credential.
func (d Dir) WriteCredentialHash(hash []byte) error {
	return atomicfile.Replace(d.Path(credentialHashFile), hash)
}
