package witness

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/audit/checkpoint"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/filelock"
)

// Config is what a witness needs.
type Config struct {
	// Dir is the folder of the witness, which no other program may use. It is made when it is not there.
	Dir      string
	Cosigner *checkpoint.Cosigner
	// Keys returns the keys of a log, and none for a log that the witness does not know. The signature of one of them is enough. It is asked
	// each time, so logs and keys may change.
	Keys func(origin string) []note.Verifier
	// Alarm is told when a log was rolled back or forked. It is called before the answer to the log, so it must not wait for long.
	Alarm func(Alarm)
	// Recovered, if there is one, is told when the log of an alarm grows from what was cosigned after all.
	Recovered func(origin string)
	// GracePeriod is how long a log has to show again that it goes on from what was cosigned, before it counts as rolled back. A witness that
	// anybody can reach needs it, since checkpoints are public and can be repeated: PublicGracePeriod. Zero is for one that only nodes of the
	// cluster can reach.
	GracePeriod time.Duration
}

// PublicGracePeriod is the Patience of a witness that anybody can reach. Our nodes show it their newest checkpoint every ten seconds, also of a log
// that does not grow.
const PublicGracePeriod = 35 * time.Second

// Witness cosigns checkpoints. Goroutines may share it.
type Witness struct {
	Config
	lock *filelock.Lock

	mu   sync.Mutex
	logs map[string]*logState
}

// Open returns the witness of a folder.
func Open(c Config) (*Witness, error) {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("folder of the witness: %w", err)
	}
	lock, err := lockDir(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("folder of the witness: %w", err)
	}
	return &Witness{Config: c, lock: lock, logs: map[string]*logState{}}, nil
}

// Close lets another program have the folder.
func (w *Witness) Close() { _ = w.lock.Close() }

// lockDir keeps other witnesses out of a directory: two of them could cosign inconsistent checkpoints.
func lockDir(dir string) (*filelock.Lock, error) {
	lock, err := filelock.Try(filepath.Join(dir, "lock"))
	switch {
	case errors.Is(err, filelock.ErrLocked):
		return nil, fmt.Errorf("another program uses %s: end it first, or choose another folder", dir)
	case err != nil && !errors.As(err, new(*fs.PathError)):
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return lock, err
}

// RejectionError is an answer of the protocol that has no cosignature.
type RejectionError struct {
	Status int // of HTTP
	// Size is that of the newest checkpoint that the witness cosigned. It goes with the status 409.
	Size   int64
	Reason string
}

func (r *RejectionError) Error() string { return r.Reason }

func reject(status int, format string, args ...any) *RejectionError {
	return &RejectionError{Status: status, Reason: fmt.Sprintf(format, args...)}
}

// Add takes the body of an add-checkpoint request and returns the line with the cosignature, which is on the disk by then. A Refusal says why
// there is none; any other error is a fault of the witness, such as a full disk. A request whose context has ended while it waited for another
// one is passed over: nobody waits for it, and what it says is old.
func (w *Witness) Add(ctx context.Context, body []byte) ([]byte, error) {
	r, err := parseRequest(body)
	if err != nil {
		return nil, reject(http.StatusBadRequest, "%v", err)
	}
	keys := w.Keys(r.shown.Origin)
	if len(keys) == 0 {
		return nil, reject(http.StatusNotFound, "this witness does not know the log %q", r.shown.Origin)
	}
	if _, err := checkpoint.Open(r.signed, keys...); err != nil {
		return nil, reject(http.StatusForbidden, "%v", err)
	}
	log := w.stateOf(r.shown.Origin)
	log.Lock()
	defer log.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	latest, cosigned, err := w.read(originHash(r.shown.Origin))
	if err != nil {
		return nil, err
	}
	if rejection := r.check(latest); rejection != nil {
		if log.contradicts(latest, r.shown.Tree, rejection, w.GracePeriod) {
			w.raise(latest, cosigned, r)
		}
		return nil, rejection
	}
	line, err := w.Cosigner.Cosign(r.signed)
	if err != nil {
		return nil, err
	}
	log.conflicting = nil
	next := slices.Concat(r.signed, line)
	if r.shown.Tree == latest && w.signatures(r.shown.Origin, next) <= w.signatures(r.shown.Origin, cosigned) {
		return line, nil // anybody can repeat a checkpoint, and writing takes the log's turn
	}
	if err := atomicfile.Replace(filepath.Join(w.Dir, originHash(r.shown.Origin)+checkpointSuffix), next); err != nil {
		return nil, fmt.Errorf("the witness cannot keep what it cosigns: %w", err)
	}
	if log.alarmed && r.shown.Tree != latest {
		log.alarmed = false
		if w.Recovered != nil {
			w.Recovered(r.shown.Origin)
		}
	}
	return line, nil
}

// signatures returns how many of the keys that count now signed a checkpoint.
func (w *Witness) signatures(origin string, signed []byte) int {
	n, err := w.open(origin, signed)
	if err != nil {
		return 0
	}
	return len(n.Sigs)
}

// open checks the signatures of the log and of this witness.
func (w *Witness) open(origin string, signed []byte) (*note.Note, error) {
	own, err := checkpoint.NewVerifier(w.Cosigner.Key())
	if err != nil {
		return nil, err
	}
	return note.Open(signed, note.VerifierList(append([]note.Verifier{own}, w.Keys(origin)...)...))
}

// Latest returns the newest checkpoint of a log that the witness cosigned, with the signatures of both; nil if there is none.
func (w *Witness) Latest(origin string) ([]byte, error) {
	_, signed, err := w.read(originHash(origin))
	return signed, err
}

// read returns what the witness cosigned last for the log with a name, an empty tree and nil if that is nothing.
func (w *Witness) read(name string) (tlog.Tree, []byte, error) {
	path := filepath.Join(w.Dir, name+checkpointSuffix)
	signed, err := os.ReadFile(path) // #nosec G304 -- in the configured folder
	if errors.Is(err, fs.ErrNotExist) {
		return tlog.Tree{Hash: emptyTree}, nil, nil
	}
	if err != nil {
		return tlog.Tree{}, nil, fmt.Errorf("what the witness cosigned: %w", err)
	}
	tree, err := w.recognize(name, signed)
	if err != nil {
		return tlog.Tree{}, nil, &DamagedError{File: path, Err: err}
	}
	return tree, signed, nil
}

// recognize returns the tree of a checkpoint that the witness or its log signed. One is enough, since either may have a new key.
func (w *Witness) recognize(name string, signed []byte) (tlog.Tree, error) {
	c, err := checkpoint.Parse(signed)
	if err != nil {
		return tlog.Tree{}, err
	}
	if originHash(c.Origin) != name {
		return tlog.Tree{}, fmt.Errorf("it is the file of another log, %q", c.Origin)
	}
	if _, err := w.open(c.Origin, signed); err != nil {
		return tlog.Tree{}, err
	}
	return c.Tree, nil
}

// DamagedError says that a file of the witness is not as the witness wrote it. Until somebody has looked at it, its log gets no cosignature.
type DamagedError struct {
	File string
	Err  error
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("%s is damaged: %v; put a copy of it back, or move it away to have the witness begin anew with this log", e.File, e.Err)
}

func (e *DamagedError) Unwrap() error { return e.Err }

// originHash is what the protocol calls the origin hash.
func originHash(origin string) string {
	sum := sha256.Sum256([]byte(origin))
	return hex.EncodeToString(sum[:])
}

const checkpointSuffix = ".checkpoint"
