package evidence

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	strictjson "encoding/json/v2"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	manifestName   = "export.json"
	policyName     = "policy"
	checkpointName = "checkpoint"
	proofName      = "first.tlog-proof"
	linesSuffix    = ".ndjson"
	tempSuffix     = ".new" // marks a file being written

	manifestFormat = "cryptoserve-audit"
	// manifestVersion is the version of new exports. Stored exports can have version 1, which has the same format.
	manifestVersion = 2
	// hashMember is the JSON text that starts the manifest's last field. That field holds the SHA-256 of all preceding
	// bytes.
	hashMember = ",\n  \"hash\": \""
	// maxFileBytes limits the size of files that are read into memory. Log files are streamed instead.
	maxFileBytes = 64 << 20
)

// Manifest describes the contents of an export.
type Manifest struct {
	Version int       `json:"v"`
	Format  string    `json:"export"`
	From    time.Time `json:"from,omitzero"` // inclusive; zero means the start of the logs
	To      time.Time `json:"to,omitzero"`   // exclusive; zero means the latest checkpoints
	// Logs lists the nodes that responded, and Missing lists the others.
	Logs    []Part              `json:"logs"`
	Missing []wire.AuditMissing `json:"missing,omitempty"`
	// Complete reports that the export finished.
	Complete bool `json:"complete"`
	// Files maps file names to SHA-256 digests. Audit log files are not listed, because each of their lines has its own
	// hash.
	Files map[string]string `json:"files"`

	// Kept reports that the directory already held the complete export and was not modified.
	Kept bool `json:"-"`
}

// exports reports whether the named file belongs to the export.
func (m *Manifest) exports(name string) bool {
	if node, file, inside := strings.Cut(name, "/"); inside {
		_, tile := parseTilePath(file)
		known := file == checkpointName || file == proofName || file == hashesName || tile || isPart(name)
		return known && slices.ContainsFunc(m.Logs, func(p Part) bool { return p.Node == node })
	}
	return name == policyName || name == attestationName || strings.HasPrefix(name, tableName)
}

func (m *Manifest) hasPeriod(e *Export) bool {
	startsEarlier := e.IncludeEarlier && m.From.Before(e.From)
	hasStart := m.From.Equal(e.From) || startsEarlier
	return hasStart && m.To.Equal(e.To)
}

// hasLines reports whether the named file is part of an audit log that the manifest lists.
func (m *Manifest) hasLines(name string) bool {
	return isPart(name) && slices.ContainsFunc(m.Logs, func(p Part) bool { return p.Node == path.Dir(name) && p.First > 0 })
}

// Part describes the exported range of one node's log.
type Part struct {
	Node string `json:"node"`
	// First and Last are the sequence numbers of the first and last record, or 0 if there are no records. They hold the
	// planned range until Complete is true, and the exported range afterward.
	First    uint64 `json:"first"`
	Last     uint64 `json:"last"`
	Complete bool   `json:"complete"`
}

// file returns the path of a file in the node's directory.
func (p Part) file(name string) string { return p.Node + "/" + name }

// exportDir is an export directory. Exports are untrusted, so all file access is confined to the directory.
type exportDir struct{ *os.Root }

func openExportDir(dir string) (exportDir, error) {
	root, err := os.OpenRoot(dir)
	return exportDir{root}, err
}

// Open opens a regular file for reading. It rejects other types: opening a named pipe would block, and a symbolic link
// can lead elsewhere once the export is copied.
func (f exportDir) Open(name string) (*os.File, error) {
	if is, err := f.Lstat(name); err == nil && !is.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	return f.Root.Open(name)
}

var errInvalidManifest = errors.New("not an audit export, or the export was modified: " + manifestName + " does not match its hash")

// readManifest returns the manifest, or fs.ErrNotExist if the directory is not an export.
func (f exportDir) readManifest() (*Manifest, error) {
	text, err := f.read(manifestName)
	if err != nil {
		return nil, err
	}
	at := bytes.LastIndex(text, []byte(hashMember))
	if at < 0 || string(text[at:]) != hashTrailer(text[:at]) {
		return nil, errInvalidManifest
	}
	m := new(Manifest)
	if err := json.Unmarshal(text, m); err != nil || m.Format != manifestFormat {
		return nil, errInvalidManifest
	}
	if m.Version != 1 && m.Version != manifestVersion {
		return nil, fmt.Errorf("unsupported export version %d; verify it with the newer release that created it", m.Version)
	}
	var whole struct {
		Manifest
		Hash string `json:"hash"`
	}
	if err := unmarshalStrict(text, &whole); err != nil {
		return nil, fmt.Errorf("the export was modified: %s: %w", manifestName, err)
	}
	seen := map[string]bool{}
	for _, l := range m.Logs {
		if !isValidDirName(l.Node) || seen[l.Node] {
			return nil, errInvalidManifest
		}
		seen[l.Node] = true
	}
	return m, nil
}

// unmarshalStrict decodes a JSON file of an export. It rejects unknown and duplicate members, which would let the file
// show a reader something that was not verified. A new member therefore needs a new version of the export.
func unmarshalStrict(text []byte, into any) error {
	return strictjson.Unmarshal(text, into, strictjson.RejectUnknownMembers(true))
}

func hashTrailer(text []byte) string {
	return fmt.Sprintf("%s%x\"\n}\n", hashMember, sha256.Sum256(text))
}

// writeManifest records the export's progress, after making that progress durable.
func (f exportDir) writeManifest(m *Manifest) error {
	if err := f.syncDirs(); err != nil {
		return err
	}

	m.Version, m.Format = manifestVersion, manifestFormat
	text, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return err
	}
	text = bytes.TrimSuffix(text, []byte("\n}"))
	return f.write(manifestName, append(text, hashTrailer(text)...))
}

func (f exportDir) read(name string) ([]byte, error) {
	file, err := f.Open(name)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(file, maxFileBytes+1))
	if len(text) > maxFileBytes {
		err = fmt.Errorf("%s is larger than %d MiB", name, maxFileBytes>>20)
	}
	return text, errors.Join(err, file.Close())
}

// write atomically replaces a file.
func (f exportDir) write(name string, text []byte) error {
	if err := f.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(name, text, f.replaceOptions(name))
}

// replaceOptions returns the options for atomically replacing a file. The temporary name is fixed, so that a resumed
// export recognizes a leftover temporary file.
func (f exportDir) replaceOptions(name string) atomicfile.Options {
	return atomicfile.Options{Root: f.Root, TempPath: name + tempSuffix}
}

// create creates an empty file with mode 0600. The restrictive mode is needed because an existing export directory may
// be readable by other users.
func (f exportDir) create(name string) (*outputFile, error) {
	return f.openOutput(name, os.O_CREATE|os.O_TRUNC)
}

// outputFile is a file that is written in place. It is durable once it is closed.
type outputFile struct{ *os.File }

func (f *outputFile) Close() error { return atomicfile.Close(f.File) }

func (f exportDir) openOutput(name string, flag int) (*outputFile, error) {
	file, err := f.OpenFile(name, os.O_WRONLY|flag, 0o600)
	if err != nil {
		return nil, err
	}
	return &outputFile{file}, nil
}

// syncDirs makes new directories and removals durable.
func (f exportDir) syncDirs() error {
	return fs.WalkDir(f.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		return atomicfile.SyncDir(filepath.Join(f.Name(), name))
	})
}

// files returns the slash-separated paths of all files.
func (f exportDir) files() ([]string, error) {
	files, _, err := f.walk()
	return files, err
}

// walk returns the paths of all files, and those of all empty directories with a trailing slash.
func (f exportDir) walk() (files, empty []string, err error) {
	err = fs.WalkDir(f.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if last := len(empty) - 1; last >= 0 && strings.HasPrefix(name, empty[last]) {
			empty = empty[:last]
		}
		if e.IsDir() {
			empty = append(empty, name+"/")
		} else {
			files = append(files, name)
		}
		return nil
	})
	return files, empty, err
}

// sums returns the SHA-256 digests of the named files, except the manifest and log files.
func (f exportDir) sums(names []string) (all map[string]string, err error) {
	all = map[string]string{}
	for _, name := range names {
		if name != manifestName && !isPart(name) {
			if all[name], err = f.sum(name); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

func (f exportDir) sum(name string) (string, error) {
	file, err := f.Open(name)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	_, err = io.Copy(h, file)
	return hex.EncodeToString(h.Sum(nil)), errors.Join(err, file.Close())
}

// isValidDirName reports whether a node's name can be a directory name.
func isValidDirName(name string) bool {
	return fs.ValidPath(name) && name != "." && path.Base(name) == name && !strings.ContainsRune(name, '\\')
}
