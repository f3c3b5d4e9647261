package pki

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/format/seal"
	"cryptoserve/engine/material/derive"
	"cryptoserve/engine/sys/atomicfile"
)

const (
	kmipCertificateFile = "kmip-server.json"
	// kmipSerialsFile counts the issued pairs. It is separate, because an operator may delete kmipCertificateFile.
	kmipSerialsFile = "kmip-serials.json"
	kmipFileFormat  = 1
)

var errKMIPFileUnusable = errors.New(kmipCertificateFile + " is corrupt, belongs to another node or needs a retired master key")

// kmipFile is the content of kmipCertificateFile.
type kmipFile struct {
	Format     int                    `json:"format"`
	Generation uint32                 `json:"generation"` // of the master key
	Port       string                 `json:"port"`
	Chains     [kmipKeyTypes][][]byte `json:"chains"`
	Keys       [kmipKeyTypes][]byte   `json:"encrypted_keys"` // PKCS#8, with the chain as associated data
}

// kmipStore keeps the KMIP certificates in the data directory. Only read may be called concurrently.
type kmipStore struct {
	dir    datadir.Dir
	hsm    derive.HSM
	nodeID string
	issued map[string]int // pairs by the CA's key ID; nil until it is needed
}

// read returns nil if there is no file.
func (s *kmipStore) read() (*kmipFile, error) {
	raw, err := os.ReadFile(s.dir.Path(kmipCertificateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var file kmipFile
	if json.Unmarshal(raw, &file) != nil || file.Format != kmipFileFormat {
		return nil, errKMIPFileUnusable
	}
	return &file, nil
}

func (s *kmipStore) key(ctx context.Context, generation uint32) (*seal.Key, error) {
	derived, err := derive.Key(ctx, s.hsm, generation, derive.KMIPServer, s.nodeID)
	if err != nil {
		return nil, err
	}
	return seal.New(derived)
}

// load returns nil if there is no file.
func (s *kmipStore) load(ctx context.Context) (*kmipPair, error) {
	file, err := s.read()
	if file == nil {
		return nil, err
	}
	if held := s.hsm.Held(); len(held) > 0 && held[0] > file.Generation && !slices.Contains(held, file.Generation) {
		return nil, errKMIPFileUnusable
	}
	key, err := s.key(ctx, file.Generation)
	if err != nil {
		return nil, fmt.Errorf("decrypt %s: %w", kmipCertificateFile, err)
	}
	defer key.Destroy()
	var pair kmipPair
	for i, chain := range file.Chains {
		plain, err := key.Open(nil, bytes.Join(chain, nil), file.Keys[i])
		if err != nil {
			return nil, errKMIPFileUnusable
		}
		private, keyErr := x509.ParsePKCS8PrivateKey(plain)
		clear(plain)
		leaf, err := x509.ParseCertificate(chain[0])
		if err != nil || keyErr != nil {
			return nil, errKMIPFileUnusable
		}
		pair[i] = tls.Certificate{Certificate: chain, PrivateKey: private, Leaf: leaf}
	}
	return &pair, nil
}

func (s *kmipStore) save(ctx context.Context, pair *kmipPair, port string, generation uint32) error {
	if s.issued != nil {
		if err := s.write(kmipSerialsFile, s.issued); err != nil {
			return err
		}
	}
	key, err := s.key(ctx, generation)
	if err != nil {
		return err
	}
	defer key.Destroy()
	file := kmipFile{Format: kmipFileFormat, Generation: generation, Port: port}
	for i := range pair {
		plain, err := x509.MarshalPKCS8PrivateKey(pair[i].PrivateKey)
		if err != nil {
			return err
		}
		file.Chains[i] = pair[i].Certificate
		file.Keys[i], err = key.Seal(nil, bytes.Join(file.Chains[i], nil), plain)
		if clear(plain); err != nil {
			return err
		}
	}
	return s.write(kmipCertificateFile, file)
}

func (s *kmipStore) write(name string, value any) error {
	raw, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return atomicfile.Replace(s.dir.Path(name), raw)
}

func (s *kmipStore) reseal(ctx context.Context, generation uint32) error {
	file, err := s.read()
	if file == nil || file.Generation >= generation {
		return err
	}
	pair, err := s.load(ctx)
	if pair == nil {
		return err
	}
	return s.save(ctx, pair, file.Port, generation)
}

// withNumber calls issue with the next unused pair number under a CA. The next save records that it was used.
func (s *kmipStore) withNumber(ca *x509.Certificate, issue func(number int) error) error {
	if s.issued == nil {
		raw, err := os.ReadFile(s.dir.Path(kmipSerialsFile))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if json.Unmarshal(raw, &s.issued) != nil || s.issued == nil { // a repeated serial number can still be revoked
			s.issued = map[string]int{}
		}
	}
	id := hex.EncodeToString(ca.SubjectKeyId)
	number := max(0, s.issued[id])
	if number >= kmipPairsPerCA {
		return fmt.Errorf("this node has issued its limit of %d KMIP server certificates under the current CA; run "+
			"'cryptoserve cluster rotate-ca'", kmipPairsPerCA)
	}
	if err := issue(number); err != nil {
		return err
	}
	s.issued[id] = number + 1
	return nil
}
