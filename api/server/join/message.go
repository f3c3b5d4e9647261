package join

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"time"

	"cryptoserve/engine/format/joincode"
	"cryptoserve/engine/record/entity"
)

// Code is a parsed invitation code. See package joincode.
type Code = joincode.Code

// Secret is the secret part of an invitation code. Formatting it reveals only its length.
type Secret = joincode.Secret

// ParseCode parses an invitation code. Its errors never quote the code.
func ParseCode(text string) (Code, error) { return joincode.Parse(text) }

// Request is a node's request to join. Call Sign after setting all other fields.
type Request struct {
	Secret         Secret
	Node           string // the ID that the node will have
	Name           string
	Address        string // cluster address, host:port
	API            string // API address, host:port; may be empty
	Method         entity.JoinMethod
	NodeKey        []byte // SubjectPublicKeyInfo, DER
	JoinKey        []byte // public key to wrap the cluster keys under (DER); "wrap" method only
	OAEP           string
	Check          entity.KeyCheckValues // check values of the cluster keys in the HSM; unused with "wrap"
	CommandVersion uint32
	Program        string
	Standby        bool   // join as a permanent non-voter
	Signature      []byte // ECDSA, ASN.1 DER
}

// join converts the request to the record that the cluster stores.
func (r *Request) join() entity.Join {
	return entity.Join{
		Hash: r.Secret.Hash(), Node: r.Node, Name: r.Name, Address: r.Address, API: r.API, Method: r.Method, NodeKey: r.NodeKey,
		JoinKey: r.JoinKey, OAEP: r.OAEP, Check: r.Check, CommandVersion: r.CommandVersion, Program: r.Program,
		Standby: r.Standby,
	}
}

// Sign signs the request with the node key.
func (r *Request) Sign(node crypto.Signer) error {
	j := r.join()
	digest := j.RequestDigest()
	var err error
	r.Signature, err = node.Sign(rand.Reader, digest[:], crypto.SHA256)
	return err
}

// Accepted describes a join request that is pending operator approval.
type Accepted struct {
	ID string
	// Fingerprint is the joining node's fingerprint as the cluster computed it. Do not show it to the operator for
	// verification: the joining node must display the fingerprint that it computes itself.
	Fingerprint string
	// ClockSkew is how far this host's clock is ahead of the responding node's clock. It is negative if this host is
	// behind. The value is a lower bound that excludes network delay and fractions of a second.
	ClockSkew time.Duration
}

// Status is the state of a join request.
type Status struct {
	State entity.JoinState
	// Approved is set if the request's state is "approved" or "done".
	Approved *Approved
}

// Approved holds the data that an approved node needs to become a member.
type Approved struct {
	ClusterID     string
	CACertificate []byte // DER
	CAKey         []byte // CA private key, wrapped under the HSM key cs-wrap-private
	// Transfer holds the cluster keys, wrapped under the public key that the joining node sent in Request.JoinKey. It
	// is set only if the node joins with the "wrap" method, and only until the node has become a member.
	Transfer *entity.KeyTransfer
	// Check holds the key check values (KCVs) of the cluster keys that the joining node's HSM must hold.
	Check   entity.KeyCheckValues
	Members []Member
	// CommandVersion is the finalized cluster protocol version.
	CommandVersion uint32
}

// Member is a node of the cluster.
type Member struct {
	ID      string
	Address string   // cluster address, host:port
	Key     [32]byte // SHA-256 of the SubjectPublicKeyInfo of its node key
}

// Wire formats of the request and response bodies.

type checkValues struct {
	Master      []byte `json:"master"`
	WrapPrivate []byte `json:"wrap_private"`
	WrapSecret  []byte `json:"wrap_secret"`
}

func newCheckValues(k *entity.KeyCheckValues) checkValues {
	return checkValues{Master: k.Master, WrapPrivate: k.WrapPrivate, WrapSecret: k.WrapSecret}
}

func (c *checkValues) values() entity.KeyCheckValues {
	return entity.KeyCheckValues{Master: c.Master, WrapPrivate: c.WrapPrivate, WrapSecret: c.WrapSecret}
}

type requestBody struct {
	Secret         []byte      `json:"secret"`
	Node           string      `json:"node"`
	Name           string      `json:"name"`
	Address        string      `json:"address"`
	API            string      `json:"api"`
	Method         string      `json:"method"`
	NodeKey        []byte      `json:"node_key"`
	JoinKey        []byte      `json:"join_key"`
	OAEP           string      `json:"oaep_hash"`
	Check          checkValues `json:"check"`
	CommandVersion uint32      `json:"command_version"`
	Program        string      `json:"program"`
	Standby        bool        `json:"standby,omitzero"`
	Signature      []byte      `json:"signature"`
}

type acceptedBody struct {
	ID          string `json:"id"`
	Fingerprint string `json:"fingerprint"`
}

type statusRequest struct {
	ID     string `json:"id"`
	Secret []byte `json:"secret"`
}

type statusBody struct {
	State    string        `json:"state"`
	Approved *approvedBody `json:"approved,omitempty"`
}

type approvedBody struct {
	ClusterID      string        `json:"cluster_id"`
	CACertificate  []byte        `json:"ca_certificate"`
	CAKey          []byte        `json:"ca_key"`
	Transfer       *transferBody `json:"transfer,omitempty"`
	Check          checkValues   `json:"check"`
	Members        []memberBody  `json:"members"`
	CommandVersion uint32        `json:"command_version"`
}

type transferBody struct {
	Master      []byte      `json:"master"`
	WrapPrivate []byte      `json:"wrap_private"`
	WrapSecret  []byte      `json:"wrap_secret"`
	Check       checkValues `json:"check"`
	OAEP        string      `json:"oaep_hash"` // RSA-OAEP hash that the cluster's HSM used for wrapping
}

type memberBody struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Key     []byte `json:"key"`
}

type completeRequest struct {
	ID        string      `json:"id"`
	Secret    []byte      `json:"secret"`
	Check     checkValues `json:"check"`
	Signature []byte      `json:"signature"`
}

// hashSecret returns the hash of an invitation secret. If the secret has the wrong length, it returns a hash that
// matches no invitation.
func hashSecret(secret []byte) [32]byte {
	if len(secret) != len(Secret{}) {
		return [32]byte{}
	}
	return sha256.Sum256(secret)
}
