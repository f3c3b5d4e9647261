package clustertest

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strings"
	"sync"
	"time"
)

// Kind is the type of an operation.
type Kind uint8

// Encrypt and Decrypt use a grant, Revoke and Grant change it, and ReadGrant reads it. Rotate creates the next version
// of a key, and ReadVersion reads the version number. Create creates a uniquely named object. Open decrypts data that
// was encrypted under a key version. WriteSecret creates the next version of a secret, and ReadSecret reads it.
const (
	Encrypt Kind = iota + 1
	Decrypt
	Revoke
	Grant
	ReadGrant
	Rotate
	ReadVersion
	Create
	Open
	WriteSecret
	ReadSecret
)

// kinds holds the name of each Kind, in report order.
var kinds = []string{
	Encrypt: "encrypt", Decrypt: "decrypt", Revoke: "revoke", Grant: "re-grant", ReadGrant: "read right", Rotate: "rotate",
	ReadVersion: "read version", Create: "create", Open: "open", WriteSecret: "write secret", ReadSecret: "read secret",
}

func (k Kind) String() string {
	if k == 0 || int(k) >= len(kinds) {
		return fmt.Sprintf("kind %d", uint8(k))
	}
	return kinds[k]
}

// use reports whether operations of this kind require a grant.
func (k Kind) use() bool { return k == Encrypt || k == Decrypt }

// Outcome is the result of an operation as observed by the client.
type Outcome uint8

// A refused operation had no effect: it was definitely rejected or never reached a node. An operation with an unknown
// outcome may take effect at any time after its call, or never.
const (
	OK Outcome = iota + 1
	Refused
	Unknown
)

func (o Outcome) String() string {
	switch o {
	case OK:
		return "ok"
	case Refused:
		return "refused"
	case Unknown:
		return "unknown"
	default:
		return fmt.Sprintf("outcome %d", uint8(o))
	}
}

// never is the return time of an operation with an unknown outcome.
const never = math.MaxInt64

// Operation is one client call, with its start and end times in nanoseconds on a monotonic clock.
type Operation struct {
	Client  int     `json:"client"`
	Node    string  `json:"node"`
	Kind    Kind    `json:"kind"`
	Object  string  `json:"object"` // the grant, key or created name
	Call    int64   `json:"call"`
	Return  int64   `json:"return"`
	Outcome Outcome `json:"outcome"`
	// Value is the version of the key or secret. For ReadGrant it is 1 if the grant is active and 0 if it is revoked.
	Value  uint64 `json:"value,omitempty"`
	Detail string `json:"detail,omitempty"` // status and problem code
}

func (o Operation) String() string {
	return fmt.Sprintf("%s of %s at %s by client %d from %v to %v: %s %d %s", o.Kind, o.Object, o.Node, o.Client,
		time.Duration(o.Call), time.Duration(o.Return), o.Outcome, o.Value, o.Detail)
}

// denied reports whether the operation was refused because of the node's state, rather than a malformed request or a
// rate limit.
func (o Operation) denied() bool {
	if o.Outcome != Refused {
		return false
	}
	switch status, _, _ := strings.Cut(o.Detail, " "); status {
	case "400", "401", "403", "404", "409":
		return true
	default:
		return false
	}
}

// returned returns the time by which the operation has taken effect, if it ever does.
func (o Operation) returned() int64 {
	if o.Outcome == Unknown {
		return never
	}
	return o.Return
}

// History collects the operations of all clients in a run. It is safe for concurrent use.
type History struct {
	start time.Time

	mu  sync.Mutex
	ops []Operation
}

// NewHistory returns an empty history whose clock starts now.
func NewHistory() *History { return &History{start: time.Now()} }

// Now returns the time elapsed since the history started.
func (h *History) Now() time.Duration { return time.Since(h.start) }

// Result is the result of a call.
type Result struct {
	Outcome Outcome
	Value   uint64
	Detail  string
}

// Do makes a call and records it.
func (h *History) Do(client int, node string, kind Kind, object string, call func() Result) Result {
	op := Operation{Client: client, Node: node, Kind: kind, Object: object, Call: int64(h.Now())}
	a := call()
	op.Return, op.Outcome, op.Value, op.Detail = int64(h.Now()), a.Outcome, a.Value, a.Detail
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, op)
	return a
}

// Operations returns a copy of the recorded operations, ordered by return time.
func (h *History) Operations() []Operation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return append([]Operation(nil), h.ops...)
}

// Save writes the history to a file, one operation per line, for debugging a failed check.
func (h *History) Save(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	out := json.NewEncoder(f)
	for _, op := range h.Operations() {
		if err = out.Encode(op); err != nil {
			break
		}
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	return err
}

// byObject groups the operations that satisfy want by object.
func byObject(ops []Operation, want func(Operation) bool) map[string][]Operation {
	split := map[string][]Operation{}
	for _, op := range ops {
		if want(op) {
			split[op.Object] = append(split[op.Object], op)
		}
	}
	return split
}
