package credentials

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"cryptoserve/engine/sys/atomicfile"
)

// scrubLockWait limits how long Scrub waits for a file's lock while another process refreshes the tokens in that file.
const scrubLockWait = 30 * time.Second

// setupRecordText matches text from a setup record, the document with the secrets from initial setup: the record's
// title, an initial password, a recovery share or a join invitation.
var setupRecordText = regexp.MustCompile(`RECORD OF A FIRST RUN|first password|recovery share|(\d{7} ){3}\d{7}|csj1_`)

// Certificates extracts the X.509 certificates from PEM text. Use it before storing or forwarding a CA file, because
// such a file may also contain a private key or the secrets from initial setup. The result is empty but not nil if
// there are no certificates, because a nil CA would make a client trust the system roots.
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

// Scrub removes everything except certificates from the "ca" field of credentials.json or of an application's token
// file. If that field contained secrets, Scrub returns a warning that lists the secrets to rotate, even if the file
// cannot be rewritten. It ignores a path that is not a readable credential file.
func Scrub(ctx context.Context, path string) (warning string) {
	_, ca := loadStripped(path)
	if ca == "" {
		return ""
	}
	err := rewrite(ctx, path)
	var leaked, rotate []string
	if setupRecordText.MatchString(ca) {
		leaked = append(leaked, "the setup record, with the custodian shares and the owners' initial passwords")
		rotate = append(rotate, "hold a new custodian ceremony ('cryptoserved custodians new'), take a backup and "+
			"destroy the older backups", "change every owner's password ('cryptoserve passwd')")
	}
	if strings.Contains(ca, "PRIVATE KEY-----") {
		leaked, rotate = append(leaked, "a private key"), append(rotate, "replace the disclosed private key")
	}
	if leaked == nil {
		return ""
	}
	outcome := "The secrets were removed from this file, but any copies still contain them"
	if err != nil {
		outcome = fmt.Sprintf("The file could not be rewritten (%v). To remove the secrets, pass a writable copy "+
			"as --token-file to any cryptoserve command, then deploy that copy", err)
	}
	return fmt.Sprintf("%s contained %s. %s. Treat the secrets as disclosed and have an operator %s.",
		path, strings.Join(leaked, " and "), outcome, strings.Join(rotate, "; "))
}

// loadStripped loads a credential file and removes everything except certificates from its "ca" field. If anything was
// removed, formerCA is the field's original value.
func loadStripped(path string) (doc Document, formerCA string) {
	// Skip anything but regular files: reading a pipe here would consume the data that the caller needs later.
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return nil, ""
	}
	doc, err := LoadDocument(path)
	if err != nil {
		return nil, ""
	}
	return doc, doc.stripCA()
}

// stripCA removes everything except certificates from the "ca" field. If anything was removed, it returns the field's
// original value.
func (d Document) stripCA() (former string) {
	ca := d.text("ca")
	clean := string(Certificates([]byte(ca)))
	// Leave the member unchanged if it has no certificates, because an empty "ca" would make clients trust the system
	// roots.
	if clean == "" || strings.Join(strings.Fields(ca), "") == strings.Join(strings.Fields(clean), "") {
		return ""
	}
	d.setText("ca", clean)
	return ca
}

// rewrite locks a credential file, removes everything except certificates from its "ca" field, and saves the file with
// the same owner and group.
func rewrite(ctx context.Context, path string) error {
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
	lock, err := Lock(ctx, path)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if uid, gid, ok := atomicfile.Owner(info); ok {
		_ = os.Lchown(path+lockSuffix, uid, gid) // best effort: the file's owner must be able to take the lock
	}
	doc, ca := loadStripped(path)
	if ca == "" {
		return nil // another process already rewrote it
	}
	return save(path, doc, info)
}
