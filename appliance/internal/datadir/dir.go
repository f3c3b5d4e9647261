package datadir

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/filelock"
)

// Files in the data directory that more than one package refers to.
const (
	// IdentityFile holds the Identity. The node exists once this file does.
	IdentityFile = "node.json"
	// UnfinishedFile holds the Identity, in place of IdentityFile, until initial setup or a restore is complete.
	UnfinishedFile = "node.json.unfinished"
	// ConfigFile is the configuration file that a development node or a join writes once. After that, the operator
	// maintains it.
	ConfigFile = "config.yaml"
	// AccessFile tells commands on this host how to reach the node. It also holds the setup code, if the node has one.
	AccessFile = "setup.json"
	// OwnAddressesFile lists the configured addresses that the node has seen on its host. It is safe to delete.
	OwnAddressesFile = "own-addresses.json"
	// PINChangeFile exists while the outcome of a PIN change is unknown.
	PINChangeFile = "pin-change.json"
	// RequestFile holds the certificate signing request for an external CA.
	RequestFile = "api-request.pem"
	// CertificateFile holds the certificate that an external CA issued for the request in RequestFile.
	CertificateFile = "api-certificate.pem"
	// PreviousCertificateFile holds what CertificateFile held before its last change. It is empty if that was missing.
	PreviousCertificateFile = "api-certificate.previous"
	// StagedCertificateFile holds the latest chain that was submitted for a second approver. It is never served.
	StagedCertificateFile = "api-certificate.staged"
	// RequestedFile exists from when an operator fetches the request through the API until a certificate is installed.
	RequestedFile = "api-request.fetched"
	// ForceNewFile holds the credential for forcing a new cluster. The operator moves it off the host.
	ForceNewFile = "force-new.credential"
	// PreviousClusterFile lists, as a JSON array, the IDs of the members that were removed when a new cluster was
	// forced. While the file exists, the node probes those members to detect a split brain.
	PreviousClusterFile = "previous-cluster.json"
	// PINCopyFile holds the valid HSM PIN while root changes one whose file is outside the data directory. It is on
	// disk so that the new PIN survives a power failure.
	PINCopyFile = "pin-change.pin"
	// PINBaseFile holds the PIN that PINCopyFile started with. The copy is current only while the original has this PIN.
	PINBaseFile = "pin-change.pin.old"
	// JoinFile holds the progress of an unfinished join, so that it can resume. It contains the invitation secret, so
	// only its owner can read it, and it is removed when the join completes.
	JoinFile = "join.json"
)

// Dir is the absolute path of a data directory.
type Dir string

// Path returns the path of a file in the directory.
func (d Dir) Path(name string) string { return filepath.Join(string(d), name) }

// RaftDir returns the directory of the Raft log and its snapshots.
func (d Dir) RaftDir() string { return d.Path("raft") }

// Create creates the directory if it does not exist.
func (d Dir) Create() error {
	if err := atomicfile.MkdirAll(string(d), 0o700); err != nil {
		return fmt.Errorf("cannot create the data directory: %w", err)
	}
	return nil
}

// Lock takes an exclusive lock on the data directory. Close the result to release it.
func (d Dir) Lock() (io.Closer, error) {
	lock, err := filelock.Try(d.outer().Path("lock"))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("another cryptoserved process is using %s; stop it, or choose a different data "+
			"directory", d)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock the data directory: %w", err)
	}
	return lock, nil
}
