package witness

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/tlog"

	"cryptoserve/engine/sys/atomicfile"
)

// confirmDelay is after how long a checkpoint that does not fit counts when the log shows it once more. No request is on its way for so long.
const confirmDelay = 5 * time.Second

// maxEvidence is how many folders with evidence there are at most, so that nobody can fill the disk with them. The first ones stay.
const maxEvidence = 1000

// Alarm says that a log signed two checkpoints that do not fit together.
//
// Any validly signed checkpoint may come late: a request that hung in a network, or one that somebody repeats. Such a one is smaller than what
// the witness cosigned, and the log itself has gone on; its next checkpoint extends what was cosigned. A log that was rolled back or forked goes
// on from the other state. So one checkpoint that does not fit makes the witness attentive, and the alarm is raised when another one follows that
// does not fit either: the next one, if it is not smaller, or with Config.Patience one that comes after that time, in which the log has not shown
// that it still is where the witness knew it. Two different trees of the same size need no second look. An alarm is raised once, until the log
// grows from what was cosigned, or the witness is restarted.
type Alarm struct {
	Origin string
	// Cosigned is the size of the newest checkpoint that the witness cosigned, Shown of what the log showed.
	Cosigned, Shown int64
	// Evidence is the folder with both signed checkpoints, empty when they could not be kept, with the reason in Err.
	Evidence string
	Err      error
}

// String says it in one line.
func (a Alarm) String() string {
	what := fmt.Sprintf("the log %q was forked: its %d records are not those that it had when it showed %d", a.Origin, a.Shown, a.Cosigned)
	if a.Shown < a.Cosigned {
		what = fmt.Sprintf("the log %q was rolled back: it had %d records and now shows %d", a.Origin, a.Cosigned, a.Shown)
	}
	if a.Err != nil {
		return fmt.Sprintf("%s; the evidence could not be kept: %v", what, a.Err)
	}
	return what + "; evidence: " + a.Evidence
}

// logState is what a witness tracks about a log besides the cosigned checkpoint.
type logState struct {
	sync.Mutex
	conflicting *tlog.Tree // the last checkpoint, if it did not fit
	since       time.Time  // none has fitted
	alarmed     bool       // an alarm was raised
}

func (w *Witness) stateOf(origin string) *logState {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.logs[origin] == nil {
		w.logs[origin] = &logState{}
	}
	return w.logs[origin]
}

// contradicts reports whether an alarm is due about a tree that was refused.
func (l *logState) contradicts(cosigned, shown tlog.Tree, rejection *RejectionError, patience time.Duration) bool {
	switch {
	case cosigned.N == 0 || shown == cosigned:
		return false
	case shown.N > cosigned.N && rejection.Status != http.StatusUnprocessableEntity:
		return false // it only does not know yet what to prove
	}
	before := l.conflicting
	l.conflicting = &shown
	if before == nil {
		l.since = time.Now()
	}
	sure := shown.N == cosigned.N
	if before != nil && shown != *before {
		// What strangers repeat may have any order.
		sure = sure || patience == 0 && shown.N >= before.N || patience > 0 && time.Since(l.since) >= patience
	} else if before != nil { // a log that does not grow any more shows the same again
		sure = sure || patience == 0 && time.Since(l.since) >= confirmDelay
	}
	if !sure || l.alarmed {
		return false
	}
	l.alarmed = true
	return true
}

// raise keeps both checkpoints and tells the user.
func (w *Witness) raise(latest tlog.Tree, cosigned []byte, r *request) {
	a := Alarm{Origin: r.shown.Origin, Cosigned: latest.N, Shown: r.shown.N}
	a.Evidence, a.Err = w.saveEvidence(cosigned, r.signed)
	if w.Alarm != nil {
		w.Alarm(a)
	}
}

func (w *Witness) saveEvidence(cosigned, shown []byte) (dir string, err error) {
	const prefix = "evidence-"
	if there, err := filepath.Glob(filepath.Join(w.Dir, prefix+"*")); err != nil || len(there) >= maxEvidence {
		return "", errors.Join(err, fmt.Errorf("%s has evidence of %d alarms already: move it elsewhere", w.Dir, len(there)))
	}
	dir, err = os.MkdirTemp(w.Dir, prefix+time.Now().UTC().Format("20060102T150405Z")+"-*")
	if err != nil {
		return "", err
	}
	err = errors.Join(
		atomicfile.Replace(filepath.Join(dir, "cosigned"+checkpointSuffix), cosigned), atomicfile.Replace(filepath.Join(dir, "shown"+checkpointSuffix), shown),
		atomicfile.SyncDir(w.Dir),
	)
	if err != nil {
		return "", err
	}
	return dir, nil
}
