package pki

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"sync"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/certfile"
)

const (
	opCertificate = "appliance.certificate"
	// managedElsewhere is the obstacle of a node that does not serve the installed certificate.
	managedElsewhere = "tls.certificate_file is set; replace that file on the node's host instead"
	// unusableDigest stands for a file that holds no chain for the node's key.
	unusableDigest = "unusable"
)

// installing serializes the changes that arrive through the API.
var installing sync.Mutex

// Serve performs a step of the procedure for an operator. The progress is stored in the data directory. Serve calls
// audit before it writes, and returns the state from before the step.
func (i Installer) Serve(call nodes.CertificateCall, audit func() error) (nodes.CertificateState, error) {
	if call.Writes() {
		installing.Lock()
		defer installing.Unlock()
	}
	state := i.state()
	switch {
	case call.Action == nodes.ReadCertificate:
		return state, nil
	case state.Installed == nil, call.Action == nodes.RequestCertificate && state.Obstacle != "":
		return state, fault.New(fault.Conflict, opCertificate, state.Obstacle)
	}
	var c *Candidate
	if call.Action != nodes.RequestCertificate {
		var err error
		if c, err = i.candidate(call); err != nil {
			return state, err
		}
		state.Checked = &c.CertificateChain
	}
	if !call.Writes() {
		return state, nil
	}
	if err := audit(); err != nil {
		return state, err
	}
	return state, i.write(call, c)
}

func (i Installer) write(call nodes.CertificateCall, c *Candidate) error {
	switch call.Action {
	case nodes.RequestCertificate:
		return atomicfile.Replace(i.Dir.Path(datadir.RequestedFile), nil)
	case nodes.StageCertificate:
		if call.Chain == "" { // the node already has it
			return nil
		}
		return atomicfile.Replace(i.Dir.Path(datadir.StagedCertificateFile), certfile.EncodePEM(c.certificates...))
	case nodes.InstallCertificate:
		return i.Install(c)
	default:
		return fault.New(fault.Conflict, opCertificate, "the node does not know this step; upgrade it")
	}
}

func (i Installer) state() (s nodes.CertificateState) {
	if !i.Config.Files.Optional {
		return nodes.CertificateState{Obstacle: managedElsewhere}
	}
	request, err := i.Config.PreparedRequest(i.Dir)
	if err != nil {
		s.Obstacle = err.Error()
	}
	_, err = os.Stat(i.Dir.Path(datadir.RequestedFile))
	s.Request, s.Requested = string(request), err == nil
	s.Previous, s.Staged = i.describe(datadir.PreviousCertificateFile), i.describe(datadir.StagedCertificateFile)
	if s.Installed = i.describe(datadir.CertificateFile); s.Installed == nil {
		s.Installed = &clusterCandidate().CertificateChain
	}
	return s
}

func clusterCandidate() *Candidate {
	return &Candidate{CertificateChain: nodes.CertificateChain{Digest: nodes.ClusterCADigest, Root: "the cluster CA"}}
}

// describe returns the chain in a file of the data directory, or nil if the file is missing.
func (i Installer) describe(name string) *nodes.CertificateChain {
	c, err := i.stored(name)
	switch {
	case c == nil:
		return nil
	case err != nil:
		c.Warnings = append(c.Warnings, err.Error())
	}
	return &c.CertificateChain
}

// stored checks a file of the data directory. The candidate is nil only if the file is missing.
func (i Installer) stored(name string) (*Candidate, error) {
	unusable := &Candidate{CertificateChain: nodes.CertificateChain{Digest: unusableDigest}}
	data, err := host.ReadFile(i.Dir.Path(name))
	defer clear(data)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, err
	case err != nil:
		return unusable, err
	case len(data) == 0:
		return clusterCandidate(), nil
	}
	file, err := certfile.Parse(data, nil)
	if err != nil {
		return unusable, err
	}
	c, err := i.Check(file.Certificates, file.Key, nil)
	if c == nil {
		c = unusable
	}
	return c, err
}

// candidate returns the chain that a call names, if it passes the checks now.
func (i Installer) candidate(call nodes.CertificateCall) (*Candidate, error) {
	if call.Chain != "" {
		return i.submitted(call)
	}
	if call.Digest == nodes.ClusterCADigest {
		return clusterCandidate(), nil
	}
	for _, name := range []string{datadir.StagedCertificateFile, datadir.PreviousCertificateFile} {
		switch c, err := i.stored(name); {
		case c == nil || c.Digest != call.Digest:
		case err != nil:
			return nil, fault.New(fault.Conflict, opCertificate, "the certificate cannot be installed: "+err.Error())
		default:
			return c, nil
		}
	}
	return nil, fault.New(fault.Conflict, opCertificate, "the node has no chain with this digest; submit the chain again")
}

func (i Installer) submitted(call nodes.CertificateCall) (*Candidate, error) {
	certificates, err := certfile.PublicCertificates([]byte(call.Chain))
	if err != nil {
		return nil, fault.BadField("chain", err.Error())
	}
	var roots *x509.CertPool
	if call.Root != "" {
		trusted, err := certfile.PublicCertificates([]byte(call.Root))
		if err != nil {
			return nil, fault.BadField("root", err.Error())
		}
		roots = certfile.Pool(trusted)
	}
	c, err := i.Check(certificates, nil, roots)
	if err != nil {
		return nil, fault.BadField("chain", err.Error())
	}
	if call.Digest != "" && call.Digest != c.Digest {
		return nil, fault.BadField("digest", "is not the digest of this chain; check the chain again")
	}
	return c, nil
}
