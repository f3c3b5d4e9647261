package client

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const (
	// credentialFileBytes bounds a credential file: a CA bundle and tokens.
	credentialFileBytes = 2 << 20
	// scrubLockWait bounds the wait for a process that is refreshing the same file.
	scrubLockWait = 30 * time.Second
)

// setupRecordText matches the secrets of a setup record: its title, a password, a share or an invitation.
var setupRecordText = regexp.MustCompile(`RECORD OF A FIRST RUN|first password|recovery share|(\d{7} ){3}\d{7}|csj1_`)

// Certificates returns the X.509 certificates in a PEM text and nothing else of it. Use it before storing or
// forwarding a CA file, which may also hold a private key or a setup record. The result is never nil, so a text
// without certificates does not select the system roots when it is used as Config.CA.
func Certificates(text []byte) []byte {
	certificates := []byte{}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" || len(block.Headers) > 0 {
			continue
		}
		if _, err := x509.ParseCertificate(block.Bytes); err == nil {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	return certificates
}

// ScrubCredentials removes everything but certificates from the "ca" member of a credential file: credentials.json or
// the token file of an application. If that member held secrets, it returns a warning for the user that says what to
// rotate, even if the file cannot be rewritten. It ignores a path that is not a readable credential file.
func ScrubCredentials(ctx context.Context, path string) (warning string) {
	_, ca := withExtraText(path)
	if ca == "" {
		return ""
	}
	err := scrub(ctx, path)
	var leaked, rotate []string
	if setupRecordText.MatchString(ca) {
		leaked = append(leaked, "the setup record, with the custodian shares and the owners' initial passwords")
		rotate = append(rotate, "hold a new custodian ceremony ('cryptoserved custodians new'), take a backup and "+
			"destroy the older backups", "change every owner's password ('cryptoserve passwd')")
	}
	if strings.Contains(ca, "PRIVATE KEY-----") {
		leaked, rotate = append(leaked, "a private key"), append(rotate, "replace that key")
	}
	if leaked == nil {
		return ""
	}
	outcome := "The secrets were removed from this file, but not from its copies"
	if err != nil {
		outcome = fmt.Sprintf("The file could not be rewritten (%v): run any cryptoserve command with a writable "+
			"copy as --token-file, and deploy that copy", err)
	}
	return fmt.Sprintf("%s contained %s. %s. Treat the secrets as disclosed and have an operator %s.",
		path, strings.Join(leaked, " and "), outcome, strings.Join(rotate, "; "))
}

// withExtraText returns the members of a credential file and its CA text, if that text holds more than certificates.
func withExtraText(path string) (members map[string]json.RawMessage, ca string) {
	// Reading a pipe would consume it.
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > credentialFileBytes {
		return nil, ""
	}
	text, err := os.ReadFile(path)
	defer clear(text)
	if err != nil || json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &members) != nil {
		return nil, ""
	}
	return members, keepCertificates(members)
}

// keepCertificates reduces the "ca" member to its certificates. It returns the former text if that held more.
func keepCertificates(members map[string]json.RawMessage) (former string) {
	var ca string
	if json.Unmarshal(members["ca"], &ca) != nil {
		return ""
	}
	clean := string(Certificates([]byte(ca)))
	// An empty member would select the system roots.
	if clean == "" || strings.Join(strings.Fields(ca), "") == strings.Join(strings.Fields(clean), "") {
		return ""
	}
	members["ca"], _ = json.Marshal(clean) // a string always encodes
	return ca
}

// scrub rewrites a credential file under the lock that TokenFile uses, keeping its owner and mode.
func scrub(ctx context.Context, path string) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.Mode().Perm()&0o200 == 0 {
		return errors.New("it is read-only")
	}
	ctx, cancel := context.WithTimeout(ctx, scrubLockWait)
	defer cancel()
	unlock, err := LockFile(ctx, path+".lock")
	if err != nil {
		return err
	}
	defer unlock()
	_ = copyOwner(path+".lock", info) // so that the owner can still lock it; the rewrite reports a failure
	members, ca := withExtraText(path)
	if ca == "" {
		return nil // another process was faster
	}
	return replaceJSON(path, members, func(next string) error {
		return errors.Join(copyOwner(next, info), os.Chmod(next, info.Mode().Perm()))
	})
}

// replaceJSON replaces a file atomically with one of mode 0600. prepare may adjust the new file before the rename.
func replaceJSON(path string, members map[string]json.RawMessage, prepare func(next string) error) error {
	text, err := json.MarshalIndent(members, "", "  ")
	if err != nil {
		return err
	}
	next, err := os.CreateTemp(filepath.Dir(path), ".tokens-")
	if err != nil {
		return err
	}
	_, err = next.Write(append(text, '\n'))
	if err = errors.Join(err, prepare(next.Name()), next.Sync(), next.Close()); err == nil {
		err = os.Rename(next.Name(), path)
	}
	if err != nil {
		_ = os.Remove(next.Name())
	}
	return err
}
