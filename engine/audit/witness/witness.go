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

// Config configures a Witness.
type Config struct {
	// Dir is the state directory, which must not be shared with another process. It is created if it does not exist.
	Dir      string
	Cosigner *checkpoint.Cosigner
	// Keys returns the verifiers for a log, or nil if the log is unknown. A signature from any one of them is
	// sufficient. Keys is called for every request, so the set of logs and keys may change.
	Keys func(origin string) []note.Verifier
	// Alarm is called when a log was rolled back or forked. It runs before the response is sent, so it must not block
	// for long.
	Alarm func(Alarm)
	// Recovered, if not nil, is called when a log that raised an alarm extends the cosigned checkpoint again.
	Recovered func(origin string)
	// GracePeriod is the time allowed for a log to present a consistent checkpoint after a conflicting one. If it does
	// not, the log is considered rolled back. Checkpoints are public and can be replayed, so a publicly reachable
	// witness should use PublicGracePeriod. Zero is suitable if only cluster nodes can reach the witness.
	GracePeriod time.Duration
}

// PublicGracePeriod is the Config.GracePeriod for a publicly reachable witness. Nodes resubmit their latest checkpoint
// every 10 seconds even if the log is idle. If an attacker replays an old checkpoint, a healthy node therefore has
// several chances to present its current one before the witness raises an alarm.
const PublicGracePeriod = 35 * time.Second

// Witness cosigns checkpoints. It is safe for concurrent use.
type Witness struct {
	Config
	lock *filelock.Lock

	mu   sync.Mutex
	logs map[string]*logState
}

// Open locks the state directory and returns a Witness.
func Open(c Config) (*Witness, error) {
	if err := atomicfile.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("witness directory: %w", err)
	}
	lock, err := lockDir(c.Dir)
	if err != nil {
		return nil, fmt.Errorf("witness directory: %w", err)
	}
	return &Witness{Config: c, lock: lock, logs: map[string]*logState{}}, nil
}

// Close releases the lock on the state directory.
func (w *Witness) Close() { _ = w.lock.Close() }

// lockDir takes an exclusive lock on the directory, because two witnesses sharing it could cosign inconsistent
// checkpoints.
func lockDir(dir string) (*filelock.Lock, error) {
	lock, err := filelock.Try(filepath.Join(dir, "lock"))
	switch {
	case errors.Is(err, filelock.ErrLocked):
		return nil, fmt.Errorf("%s is in use by another process; stop that process or choose another directory", dir)
	case err != nil && !errors.As(err, new(*fs.PathError)):
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	return lock, err
}

// RejectionError is a protocol response that declines to cosign a checkpoint.
type RejectionError struct {
	Status int // HTTP status code
	// Size is the size of the latest cosigned checkpoint. It is set only with status 409.
	Size   int64
	Reason string
}

func (r *RejectionError) Error() string { return r.Reason }

func reject(status int, format string, args ...any) *RejectionError {
	return &RejectionError{Status: status, Reason: fmt.Sprintf(format, args...)}
}

// Add processes the body of an add-checkpoint request and returns the cosignature line once the checkpoint is durable.
// It returns a RejectionError if it declines to cosign; any other error is an internal failure, such as a full disk. If
// ctx is canceled while Add waits for another request to finish, the request is dropped as stale.
func (w *Witness) Add(ctx context.Context, body []byte) ([]byte, error) {
	r, err := parseRequest(body)
	if err != nil {
		return nil, reject(http.StatusBadRequest, "%v", err)
	}
	keys := w.Keys(r.shown.Origin)
	if len(keys) == 0 {
		return nil, reject(http.StatusNotFound, "unknown log %q", r.shown.Origin)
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
		return line, nil // nothing new to store; replayed requests must not cause disk writes
	}
	if err := atomicfile.Replace(filepath.Join(w.Dir, originHash(r.shown.Origin)+checkpointSuffix), next); err != nil {
		return nil, fmt.Errorf("store cosigned checkpoint: %w", err)
	}
	if log.alarmed && r.shown.Tree != latest {
		log.alarmed = false
		if w.Recovered != nil {
			w.Recovered(r.shown.Origin)
		}
	}
	return line, nil
}

// signatures returns the number of valid signatures on a checkpoint from currently trusted keys.
func (w *Witness) signatures(origin string, signed []byte) int {
	n, err := w.open(origin, signed)
	if err != nil {
		return 0
	}
	return len(n.Sigs)
}

// open verifies the signatures of the log and of this witness.
func (w *Witness) open(origin string, signed []byte) (*note.Note, error) {
	own, err := checkpoint.NewVerifier(w.Cosigner.Key())
	if err != nil {
		return nil, err
	}
	return note.Open(signed, note.VerifierList(append([]note.Verifier{own}, w.Keys(origin)...)...))
}

// Latest returns the latest cosigned checkpoint of a log, with the signatures of the log and the witness, or nil if
// there is none.
func (w *Witness) Latest(origin string) ([]byte, error) {
	_, signed, err := w.read(originHash(origin))
	return signed, err
}

// read returns the latest cosigned checkpoint for the given origin hash. If there is none, it returns the empty tree
// and nil.
func (w *Witness) read(name string) (tlog.Tree, []byte, error) {
	path := filepath.Join(w.Dir, name+checkpointSuffix)
	signed, err := os.ReadFile(path) // #nosec G304 -- in the configured directory
	if errors.Is(err, fs.ErrNotExist) {
		return tlog.Tree{Hash: emptyTree}, nil, nil
	}
	if err != nil {
		return tlog.Tree{}, nil, fmt.Errorf("read cosigned checkpoint: %w", err)
	}
	tree, err := w.recognize(name, signed)
	if err != nil {
		return tlog.Tree{}, nil, &DamagedError{File: path, Err: err}
	}
	return tree, signed, nil
}

// recognize verifies a stored checkpoint and returns its tree. A valid signature from either the witness or the log is
// sufficient, because one of the two keys may have changed since the checkpoint was stored.
func (w *Witness) recognize(name string, signed []byte) (tlog.Tree, error) {
	c, err := checkpoint.Parse(signed)
	if err != nil {
		return tlog.Tree{}, err
	}
	if originHash(c.Origin) != name {
		return tlog.Tree{}, fmt.Errorf("the stored checkpoint belongs to another log (%q)", c.Origin)
	}
	if _, err := w.open(c.Origin, signed); err != nil {
		return tlog.Tree{}, err
	}
	return c.Tree, nil
}

// DamagedError means that a stored checkpoint is corrupt. Its log receives no cosignatures until an operator restores
// or removes the file.
type DamagedError struct {
	File string
	Err  error
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("%s is damaged: %v; restore the file from a copy, or remove it to reset the witness's "+
		"state for this log", e.File, e.Err)
}

func (e *DamagedError) Unwrap() error { return e.Err }

// originHash returns the origin hash defined by the protocol: the hex SHA-256 of the origin.
func originHash(origin string) string {
	sum := sha256.Sum256([]byte(origin))
	return hex.EncodeToString(sum[:])
}

const checkpointSuffix = ".checkpoint"
