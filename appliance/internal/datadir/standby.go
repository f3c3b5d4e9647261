package datadir

import (
	"errors"
	"io/fs"
	"os"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// standbyFile exists while the node is a standby. It lets a standby that starts without a leader report its role,
// because the node cannot replay its Raft log then. The member record takes precedence once it is available.
const standbyFile = "standby"

// Standby reports whether the node was a standby when it last ran.
func (d Dir) Standby() bool {
	_, err := os.Stat(d.Path(standbyFile))
	return err == nil
}

// SetStandby records whether the node is a standby. It writes only if the role has changed.
func (d Dir) SetStandby(standby bool) error {
	if standby {
		if d.Standby() {
			return nil
		}
		return atomicfile.Replace(d.Path(standbyFile), nil)
	}
	if err := atomicfile.Remove(d.Path(standbyFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// NoteContact records that this standby was in contact with the leader at the given time. The time is stored as the
// modification time of standbyFile, which needs no write to the file and no sync.
func (d Dir) NoteContact(at time.Time) error { return os.Chtimes(d.Path(standbyFile), at, at) }

// LastContact returns the time of the latest NoteContact, or the time at which the node became a standby.
func (d Dir) LastContact() (at time.Time, known bool) {
	info, err := os.Stat(d.Path(standbyFile))
	if err != nil {
		return time.Time{}, false
	}
	return info.ModTime(), true
}
