package ceremony

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/material/custodian"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/sys/userfile"
)

// ShareSheet returns the printable sheet for one share. Every line of text starts with a letter, which distinguishes it
// from the lines that hold the share's digits. The master key check value is left blank if the HSM has not wrapped its
// keys for this ceremony yet.
func ShareSheet(c *entity.Custodians, s *custodian.Share) string {
	master := "Master key, as printed by 'custodians set': ________________"
	if c.Wrapped(1) != nil {
		master = "Master key " + MasterCheckValue(c)
	}
	return fmt.Sprintf("CryptoServe recovery share %d of %d\nCeremony %s of %s; any %d of its shares can recover the keys\nRecovery key %s\n\n%s\n"+
		"%s\nCustodian: ________________\n",
		s.Number, c.Shares, c.ID, time.UnixMilli(c.MadeAt).UTC().Format(time.DateOnly), c.Needed,
		RecoveryFingerprint(c), s.Digits(), master)
}

// ShareSheets returns the printable sheet for each share.
func ShareSheets(c *entity.Custodians, shares []custodian.Share) []string {
	var list []string
	for i := range shares {
		list = append(list, ShareSheet(c, &shares[i]))
	}
	return list
}

// MasterCheckValue returns the check value of the first master key in hex, or "unknown".
func MasterCheckValue(c *entity.Custodians) string {
	if t := c.Wrapped(1); t != nil {
		return hex.EncodeToString(t.Check.Master)
	}
	return "unknown"
}

// LaterGenerations returns a line for each wrapped master key after the first, which the share sheets do not show.
func LaterGenerations(c *entity.Custodians) (lines string) {
	for i := range c.Keys {
		if k := &c.Keys[i]; k.Generation > 1 {
			lines += fmt.Sprintf("also covers generation %d, check value %x; the shares show only generation 1\n",
				k.Generation, k.Transfer.Check.Master)
		}
	}
	return lines
}

// RecoveryFingerprint returns the fingerprint of the recovery key, for operators to compare by hand. The comparison
// matters because an attacker who replaced the key in a ceremony file could read the backups.
func RecoveryFingerprint(c *entity.Custodians) string {
	return entity.FormatFingerprint(sha256.Sum256(c.PublicKey))
}

// Read reads the description of a key ceremony from a ceremony file or a backup file.
func Read(path string) (*entity.Custodians, error) {
	m, err := ReadManifest(path)
	if errors.Is(err, backupfile.ErrNotBackup) {
		text, err := host.ReadText(path, userfile.Text)
		if err != nil {
			return nil, err
		}
		return custodian.Decode(userfile.PEM(text))
	}
	if err != nil {
		return nil, err
	}
	return FromManifest(&m)
}

// ReadManifest reads the manifest of a backup file.
func ReadManifest(path string) (m backupfile.Manifest, err error) {
	f, err := os.Open(path) // #nosec G304 -- operator-supplied path
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return backupfile.ReadManifest(f)
}

// FromManifest returns the ceremony and wrapped keys stored in a backup manifest.
func FromManifest(m *backupfile.Manifest) (*entity.Custodians, error) {
	i := slices.IndexFunc(m.Recovery, func(b backupfile.Blob) bool { return b.Name == backups.RecoveryBlob })
	if i < 0 {
		return nil, fmt.Errorf("%s of cluster %s was created before 'cryptoserved custodians set' was run, so it has no keys "+
			"for custodians; use a later backup or a copy of the HSM", m.ID, m.Cluster)
	}
	return custodian.Parse(m.Recovery[i].Data)
}
