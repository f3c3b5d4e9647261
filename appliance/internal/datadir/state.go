package datadir

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/atomicfile"
)

// WriteAccess replaces AccessFile.
func (d Dir) WriteAccess(access *wire.SetupAccess) error {
	return d.outer().writeIndented(AccessFile, access)
}

// ReadAccess returns the content of AccessFile, or the zero value if it cannot be read.
func (d Dir) ReadAccess() wire.SetupAccess {
	var access wire.SetupAccess
	if raw, err := os.ReadFile(d.outer().Path(AccessFile)); err != nil || json.Unmarshal(raw, &access) != nil {
		return wire.SetupAccess{}
	}
	return access
}

// sealFile is a marker file that keeps a node sealed across restarts, even if the HSM PIN is configured.
const sealFile = "sealed.json"

// Seal records the ID of the user who sealed the node, and the time in RFC 3339 format.
type Seal struct {
	By string `json:"by"`
	At string `json:"at,omitempty"`
}

// WriteSeal records that the node is sealed.
func (d Dir) WriteSeal(s Seal) error {
	raw, err := json.Marshal(s)
	if err == nil {
		err = atomicfile.Replace(d.Path(sealFile), raw)
	}
	// A full disk still has room for an empty file, which also keeps the node sealed.
	if err != nil && atomicfile.Empty(d.Path(sealFile)) == nil {
		return nil
	}
	return err
}

// ReadSeal reports whether the node is sealed. The Seal is empty if its details could not be stored.
func (d Dir) ReadSeal() (s Seal, sealed bool, err error) {
	raw, err := os.ReadFile(d.Path(sealFile))
	if errors.Is(err, fs.ErrNotExist) {
		return s, false, nil
	}
	if err != nil {
		return s, false, err
	}
	if json.Unmarshal(raw, &s) != nil {
		s = Seal{}
	}
	return s, true, nil
}

// RemoveSeal records that the node is no longer sealed.
func (d Dir) RemoveSeal() error {
	if err := atomicfile.Remove(d.Path(sealFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// NewForceNewCredential generates the credential for forcing a new cluster, writes it to ForceNewFile and returns its
// SHA-256.
func (d Dir) NewForceNewCredential() ([]byte, error) {
	var random [32]byte
	rand.Read(random[:])
	text := hex.EncodeToString(random[:])
	sum := sha256.Sum256([]byte(text))
	return sum[:], atomicfile.Replace(d.Path(ForceNewFile), []byte(text+"\n"))
}

// PreviousMembers returns the IDs in PreviousClusterFile, or none if there is no such file.
func (d Dir) PreviousMembers() (ids []string, err error) {
	raw, err := os.ReadFile(d.Path(PreviousClusterFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(raw, &ids)
	return ids, err
}

// WritePreviousMembers replaces PreviousClusterFile.
func (d Dir) WritePreviousMembers(ids []string) error {
	raw, err := json.Marshal(ids)
	if err != nil {
		return err
	}
	return atomicfile.Replace(d.Path(PreviousClusterFile), raw)
}

func (d Dir) writeIndented(name string, value any) error {
	raw, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Replace(d.Path(name), append(raw, '\n'))
}
