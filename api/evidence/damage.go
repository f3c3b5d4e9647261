package evidence

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// A power failure can empty or truncate the finished files of an export that was not synced: one from release 1.4.0 or
// earlier, or a copy. Tampering can look the same, and the nodes may no longer have the surviving records. Such an
// export is therefore kept as it is, beside a new one.

// setAsideDamaged renames dir if it holds an export of this period with a truncated file, and nothing else.
func (e *Export) setAsideDamaged(dir string) error {
	file := e.findDamage(dir)
	if file == "" {
		return nil
	}

	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}

	aside := dir + ".damaged-" + time.Now().UTC().Format("20060102T150405.000Z")
	if err := os.Rename(dir, aside); err != nil {
		return fmt.Errorf("%w: %s is truncated, and the export cannot be moved aside (%w); keep it, and use a new "+
			"directory", ErrFolder, file, err)
	}

	e.Damaged(file, aside)
	return atomicfile.MkdirAll(dir, 0o700) // also syncs the rename
}

// findDamage returns the name of a truncated file that resuming would not complete, or "". It leaves errors to the
// export and its verification.
func (e *Export) findDamage(dir string) string {
	f, err := openExportDir(dir)
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // read-only

	names, err := f.files()
	if err != nil || slices.ContainsFunc(names, isForeign) {
		return ""
	}
	if f.isTruncated(manifestName) {
		return manifestName
	}

	m, err := f.readManifest()
	if err != nil || !m.hasPeriod(e) {
		return ""
	}

	for _, name := range names {
		if m.isFinished(f, name) && f.isTruncated(name) {
			return name
		}
	}
	return ""
}

// isForeign reports whether no export or evidence pack could have a file with this name.
func isForeign(name string) bool {
	name = strings.TrimSuffix(name, tempSuffix)
	if node, _, inside := strings.Cut(name, "/"); inside {
		withNode := Manifest{Logs: []Part{{Node: node}}}
		return !withNode.exports(name)
	}

	switch name {
	case manifestName, policyName, attestationName, tableName + ".json", pageName, stateName, cbomName, sumsName, sealName:
		return false
	}
	return path.Ext(name) != ".csv"
}

// isFinished reports whether a resumed export relies on the named file as it is.
func (m *Manifest) isFinished(f exportDir, name string) bool {
	switch {
	case m.hasLines(name):
		node := path.Dir(name)
		complete := slices.ContainsFunc(m.Logs, func(l Part) bool { return l.Node == node && l.Complete })
		parts, _ := f.parts(node) // the caller has just listed them
		continued := slices.Index(parts, name) < len(parts)-1
		return complete || continued
	case m.Complete:
		return m.Files[name] != ""
	default:
		return m.exports(name) && !strings.HasPrefix(name, tableName)
	}
}

// isTruncated reports whether a file is empty, or is a log that ends within a line.
func (f exportDir) isTruncated(name string) bool {
	file, err := f.Open(name)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }() // read-only

	info, err := file.Stat()
	switch {
	case err != nil:
		return false
	case info.Size() == 0:
		return true
	case !isPart(name):
		return false
	}

	var last [1]byte
	_, err = file.ReadAt(last[:], info.Size()-1)
	return err == nil && last[0] != '\n'
}

// checkUntampered fails if a finished export is about to be extended although it was modified. Extending it would
// replace invalid lines and record the digests of modified files.
func (x *exporter) checkUntampered() error {
	addsTable := slices.ContainsFunc(x.Tables, func(form Table) bool {
		return x.manifest.Files[tableName+"."+string(form)] == ""
	})
	extends := addsTable || len(x.manifest.Missing) > 0
	if !x.manifest.Complete || !extends {
		return nil
	}

	report, err := Verify(x.dir.Name(), Check{unfinished: true})
	if err != nil || report.Verdict != Tampered {
		return err
	}
	return fmt.Errorf("%w: its export fails verification (%s); keep it, and use a new directory", ErrFolder,
		oneLine(report.Findings[0].String()))
}

// removeTemps removes the temporary files of an interrupted export, which verification would report as added.
func (x *exporter) removeTemps() error {
	names, err := x.dir.files()
	if err != nil {
		return err
	}

	for _, name := range names {
		if !strings.HasSuffix(name, tempSuffix) || isForeign(name) {
			continue
		}
		if err := x.dir.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
