package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"cryptoserve/engine/sys/atomicfile"
)

const (
	// drillDir is the data directory of a drill, inside that of its host. The node runs the drill while it exists.
	drillDir = "drill"
	// drillScratch holds drillDir while it is created or deleted, so that a drill's data never lacks its mark.
	drillScratch = ".drill.tmp"
	// drillFile holds the Drill. It marks the directory even if that is moved.
	drillFile = "drill.json"
)

// Drill is the mark of a recovery drill.
type Drill struct {
	// Restored is set for a site restore. Otherwise the drill runs at the address of a standby, which production clients
	// know, and accepts connections only from its own host and from Clients.
	Restored bool        `json:"restored,omitempty"`
	Clients  []net.IPNet `json:"clients,omitempty"`
	// Contact is the standby's last contact with the primary when the drill began, in Unix seconds.
	Contact int64 `json:"contact,omitempty"`
}

func (d Dir) isDrill() bool {
	_, err := os.Lstat(d.Path(drillFile))
	return err == nil
}

// FindDrill returns the data directory of the drill in d, or "" if there is none.
func (d Dir) FindDrill() Dir {
	if inner := Dir(d.Path(drillDir)); inner.isDrill() && !d.ranSince(inner.ReadDrill()) {
		return inner
	}
	if d.isDrill() {
		return d
	}
	return ""
}

// ranSince reports whether the node in d has run since a drill began, which releases before 1.4.0 allow. It may be
// production by now, so the drill must not replace it after an upgrade.
func (d Dir) ranSince(mark Drill) bool {
	if _, err := os.Lstat(d.Path(IdentityFile)); err != nil {
		return false
	}
	contact, standby := d.LastContact()
	replicated := mark.Contact != 0 && contact.Unix() != mark.Contact // a damaged mark does not end a drill
	return mark.Restored || !standby || replicated
}

// outer returns the directory with the lock and AccessFile, which a drill shares with its host's node.
func (d Dir) outer() Dir {
	if filepath.Base(string(d)) == drillDir && d.isDrill() {
		return Dir(d.Path(".."))
	}
	return d
}

// ReadDrill returns the mark of a drill's data directory. A damaged mark allows no clients.
func (d Dir) ReadDrill() (mark Drill) {
	if raw, err := os.ReadFile(d.Path(drillFile)); err != nil || json.Unmarshal(raw, &mark) != nil {
		return Drill{}
	}
	return mark
}

// BeginDrill atomically creates the data directory of a drill in d, or updates the mark of an existing one. Unless the
// drill is a site restore, it starts as a copy of the standby. The caller must hold the lock.
func (d Dir) BeginDrill(mark Drill) error {
	if contact, standby := d.outer().LastContact(); standby {
		mark.Contact = contact.Unix()
	}
	if d.isDrill() {
		return d.writeIndented(drillFile, mark)
	}
	if _, err := os.Lstat(d.Path(drillDir)); err == nil {
		return fmt.Errorf("%s exists, but is not a current drill; delete or move it", d.Path(drillDir))
	}
	scratch := Dir(d.Path(drillScratch))
	if err := errors.Join(os.RemoveAll(string(scratch)), scratch.Create()); err != nil {
		return err
	}
	err := scratch.writeIndented(drillFile, mark)
	if err == nil && !mark.Restored {
		err = d.copyStandby(scratch)
	}
	if err == nil {
		err = os.Rename(string(scratch), d.Path(drillDir))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("cannot create the drill's directory: %w", err), os.RemoveAll(string(scratch)))
	}
	return atomicfile.SyncDir(string(d))
}

// DiscardDrill deletes the drill that BeginDrill has just created in d.
func (d Dir) DiscardDrill() error {
	lock, err := d.Lock()
	if err != nil {
		return err
	}
	err = os.Rename(d.Path(drillDir), d.Path(drillScratch))
	return errors.Join(err, atomicfile.SyncDir(string(d)), os.RemoveAll(d.Path(drillScratch)), lock.Close())
}

// copiedToDrill reports whether a drill needs a standby's file. It gets no audit log, because continuing one would
// fork it, and no earlier promotion, which it would present to other nodes.
func copiedToDrill(name string) bool {
	switch name {
	case PromotionFile, PreviousClusterFile, AccessFile:
		return false
	case standbyFile, CertificateFile, RequestFile:
		return true
	}
	return filepath.Ext(name) == ".json" || strings.HasPrefix(name, "backup-target.") // see backupfile.Directory.Track
}

func (d Dir) copyStandby(to Dir) error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !copiedToDrill(e.Name()) {
			continue
		}
		content, err := os.ReadFile(d.Path(e.Name()))
		if err == nil {
			err = atomicfile.Create(to.Path(e.Name()), content)
		}
		if err != nil {
			return err
		}
	}
	contact, _ := d.LastContact()
	if err := errors.Join(to.NoteContact(contact), os.CopyFS(to.RaftDir(), os.DirFS(d.RaftDir()))); err != nil {
		return err
	}
	return filepath.WalkDir(string(to), func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type()&fs.ModeSymlink != 0 {
			return fmt.Errorf("%s in %s is a symbolic link, through which a drill could change the standby; replace it "+
				"with a mount", e.Name(), d.RaftDir())
		}
		return errors.Join(err, atomicfile.SyncDir(path)) // also syncs a file
	})
}
