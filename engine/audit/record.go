package audit

import (
	"encoding/hex"
	"errors"
	"strconv"
	"strings"
	"time"
)

// Record describes one operation, its caller and its outcome. It never contains a payload, key, credential or PIN. The
// log adds the sequence number, node and chain hashes.
//
// Strings may come from untrusted input. The log escapes them and truncates them to 256 bytes after escaping. The limit
// is 128 bytes for UserAgent, Policies and an item's KeyID, and 64 bytes for an item's other strings. Negative numbers
// are written as 0.
type Record struct {
	Time      time.Time     // when the operation finished; zero means now
	RequestID string        //
	Tenant    string        // empty if unknown
	Subject   string        // application or user ID; empty if unauthenticated
	Kind      string        // application, user, service-user, appliance or empty
	Source    string        // network address of the caller
	Workload  string        // sub claim of the token with which a workload authenticated
	UserAgent string        // client identification; truncated to 128 bytes
	Action    string        // an action name from package rbac
	Resource  string        // object of the action, unless another field names it
	Context   string        //
	KeyID     string        //
	Algorithm string        //
	Format    int           // ciphertext format, or 0
	In, Out   int           // sizes in bytes; totals for a batch
	Items     []Item        // per-item outcomes of a batch, in request order; at most MaxItems
	Result    Result        //
	Code      string        // fault code when the result is not Success
	Cause     string        // fixed reason code such as "tag" or "commitment"; never shown to the caller
	Policies  string        // comma-separated names of violated policies; truncated to 128 bytes
	Latency   time.Duration // written in microseconds
	// Credential is the ID of the client key that authenticated an application, truncated to 64 bytes.
	Credential string
	// Changes holds the old and new values of what the operation changed; see SplitChanges for the size limit.
	// A record cannot have both Items and Changes.
	Changes []Change
	// CommitIndex is the Raft log index of the operation's last write. It orders the changes of all nodes, and shows that
	// the values were recorded even if there are none.
	CommitIndex uint64
	// Fingerprints names the ciphertexts of a single operation. They take the place of Cause; see fingerprint.go.
	Fingerprints Fingerprints
	// Reserve lets the record use the space that remains when the disk is full. It is not stored.
	Reserve Reserve

	tally bool // see tally.go
}

// Item is one operation within a batch record.
type Item struct {
	KeyID   string // empty if equal to the record's KeyID
	In, Out int    // sizes in bytes
	Code    string // fault code, empty when the operation succeeded
	Cause   string // as in Record

	Fingerprints Fingerprints // as in Record
}

// Result is the outcome of an operation. Append rejects the zero value.
type Result uint8

// Result values.
const (
	ResultUnknown Result = iota
	Success
	Denied // rejected: unauthenticated, forbidden, invalid input or wrong state
	Failed // internal or dependency failure
	// Started is recorded before a change, and a second record with the same request ID reports the outcome. If the
	// second record is missing, the node stopped or was unable to write it.
	Started
)

// String returns the result as it appears in a log line.
func (r Result) String() string {
	switch r {
	case Success:
		return "success"
	case Denied:
		return "denied"
	case Failed:
		return "failed"
	case Started:
		return "started"
	case ResultUnknown:
	}
	return "unknown"
}

// Receipt identifies a record in a node's log. The caller can keep it as evidence.
type Receipt struct {
	Node     string
	Sequence uint64
	Hash     [HashBytes]byte // hash of the record's line
}

// String returns the value of the Audit-Receipt header: node/sequence/hash, with the hash in lowercase hex. It returns
// "" for the zero Receipt.
func (r Receipt) String() string {
	if r.Sequence == 0 {
		return ""
	}
	b := make([]byte, 0, len(r.Node)+22+hashHex)
	b = append(b, r.Node...)
	b = append(b, '/')
	b = strconv.AppendUint(b, r.Sequence, 10)
	b = append(b, '/')
	return string(hex.AppendEncode(b, r.Hash[:]))
}

// ParseReceipt parses the output of Receipt.String.
func ParseReceipt(s string) (Receipt, error) {
	node, rest, ok := strings.Cut(s, "/")
	number, sum, more := strings.Cut(rest, "/")
	r := Receipt{Node: node}
	var err error
	r.Sequence, err = strconv.ParseUint(number, 10, 64)
	if !ok || !more || err != nil || r.Sequence == 0 || len(sum) != hashHex || !validNode(node) {
		return Receipt{}, errReceipt
	}
	if _, err := hex.Decode(r.Hash[:], []byte(sum)); err != nil {
		return Receipt{}, errReceipt
	}
	return r, nil
}

var errReceipt = errors.New("invalid audit receipt")
