package datadir

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"os"

	"cryptoserve/engine/sys/atomicfile"
)

// recoveredFile identifies the HSM that received the first master key in a custodian recovery on this host. It holds
// the public node key in DER, because the configuration may later name another HSM with the same label.
const recoveredFile = "recovered-hsm.pub"

// NoteRecoveredHSM records that the HSM with this node key lacked the cluster's keys until the custodians recovered them.
func (d Dir) NoteRecoveredHSM(nodeKey crypto.PublicKey) error {
	der, err := x509.MarshalPKIXPublicKey(nodeKey)
	if err != nil {
		return err
	}

	return atomicfile.Replace(d.Path(recoveredFile), der)
}

// IsRecoveredHSM reports whether NoteRecoveredHSM recorded the HSM with this node key.
func (d Dir) IsRecoveredHSM(nodeKey crypto.PublicKey) bool {
	noted, err := os.ReadFile(d.Path(recoveredFile))
	if err != nil {
		return false
	}

	der, err := x509.MarshalPKIXPublicKey(nodeKey)
	return err == nil && bytes.Equal(der, noted)
}
