package evidence

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/checkpoint"
)

// Some files of a pack, such as the list of users, cannot be derived from the logs. Pack puts a digest of all its files
// in the audit log, which proves that they have not changed since it created them.

const sealName = "seal.json"

// seal is the content of seal.json.
type seal struct {
	Record string `json:"record"` // the audit record whose request ID is the digest
	Proof  string `json:"proof"`  // its inclusion proof
}

// sealer is the optional part of Records that puts a digest in the audit log.
type sealer interface {
	RecordDigest(ctx context.Context, digest [sha256.Size]byte) (receipt string, err error)
}

var (
	_ sealer   = (*client.Client)(nil)
	_ searcher = (*client.Client)(nil)
)

// packDigest returns the digest of the period and of the files that a pack adds to an export. One of them,
// sumsName, covers the export itself.
func (m *Manifest) packDigest() [sha256.Size]byte {
	text := fmt.Appendf(nil, "cryptoserve evidence pack\n%s\n%s\n", m.From.UTC().Format(time.RFC3339Nano),
		m.To.UTC().Format(time.RFC3339Nano))
	for _, name := range slices.Sorted(maps.Keys(m.Files)) {
		if name != sealName && !m.exports(name) {
			text = fmt.Appendf(text, "%s %q\n", m.Files[name], name)
		}
	}
	return sha256.Sum256(text)
}

// writeSeal seals the files in the manifest. It writes no seal if the logs are not being signed, or if the caller may
// not read its own records.
func (p *packer) writeSeal(ctx context.Context) error {
	to, ok := p.Records.(sealer)
	if !ok || p.manifest.Files[policyName] == "" {
		return nil
	}
	text, err := to.RecordDigest(ctx, p.manifest.packDigest())
	if err != nil {
		return err
	}
	receipt, err := audit.ParseReceipt(text)
	if err != nil {
		return err
	}
	line, err := p.AuditLines(ctx, wire.AuditLinesQuery{Node: receipt.Node, After: receipt.Sequence - 1, Last: receipt.Sequence})
	if err != nil {
		return err
	}
	if record, err := new(audit.Chain).Next(line); err != nil || record.Withheld {
		return err
	}
	policy, err := p.dir.read(policyName)
	if err != nil {
		return err
	}
	if p.policy, err = checkpoint.ParsePolicy(policy); err != nil {
		return err
	}
	p.patience = cmp.Or(p.patience, checkpointTimeout)
	proof, err := p.awaitProof(ctx, receipt)
	if err != nil || proof == nil {
		return err
	}
	if err := p.dir.writeJSON(sealName, seal{string(line), string(proof)}); err != nil {
		return err
	}
	p.manifest.Files[sealName], err = p.dir.sum(sealName)
	return err
}

// Seal identifies the audit record with which a user sealed an evidence pack. Any user who may search the tenant's log
// can seal a pack, including one that they have edited, so compare the user with the one you expect, or set
// Check.Sealer.
type Seal struct {
	UserID string `json:"user_id"`
	// Name and Email are empty unless the signed log proves them.
	Name    string    `json:"name,omitempty"`
	Email   string    `json:"email,omitempty"`
	Tenant  string    `json:"tenant"`
	At      time.Time `json:"sealed_at"`
	Receipt string    `json:"receipt"`
	// Partial marks the seal of an earlier release, which does not cover the files of the export. The records are
	// still verified, but the pack's copy of the trust policy, for example, may have been edited.
	Partial bool `json:"partial,omitempty"`
}

// user returns the sealer's ID, followed by what is known of their name.
func (s *Seal) user() string {
	switch {
	case s.Name == "":
		return s.UserID
	case s.Email == "":
		return fmt.Sprintf("%s (%q)", s.UserID, s.Name)
	default:
		return fmt.Sprintf("%s (%q, %q)", s.UserID, s.Name, s.Email)
	}
}

// describeSeal returns the line of a report that names the sealer.
func (r *Report) describeSeal() string {
	switch {
	case r.Seal != nil && r.Seal.Partial:
		return fmt.Sprintf("sealed by: %s at %s, with an earlier release whose seal covers only the report and its tables\n",
			r.Seal.user(), formatTime(r.Seal.At))
	case r.Seal != nil:
		return fmt.Sprintf("sealed by: %s at %s\n", r.Seal.user(), formatTime(r.Seal.At))
	case r.Manifest.Files[sealName] != "":
		return "sealed by: unknown, the seal is not verified\n"
	default:
		return "sealed by: nobody, this is not a sealed evidence pack\n"
	}
}

// requireSeal applies Check.Sealed and Check.Sealer.
func (r *Report) requireSeal(want Check) {
	user := want.Sealer
	switch s, byID := r.Seal, strings.HasPrefix(user, "user_"); {
	case user == "" && !want.Sealed:
	case s == nil && r.Manifest.Complete && r.Manifest.Files[sealName] == "":
		r.addFinding(Finding{File: sealName, Problem: "the file is missing, but a sealed evidence pack is required"})
	case s == nil:
		r.addUnproven("the seal is not verified, so the sealer is unknown")
	case user == "", s.UserID == user, !byID && s.Name == user:
	case !byID && s.Name == "":
		r.addUnproven("the log does not prove the name of the sealer, %s; require the sealer by user ID", s.UserID)
	default:
		r.addFinding(Finding{File: sealName, Problem: "the pack was sealed by " + s.user() + ", not by " + user})
	}
}

// checkSeal verifies the listed files, which nothing else has verified, against the seal.
func (r *Report) checkSeal(f exportDir, policy *checkpoint.Policy, h *history, files []string) error {
	if policy == nil { // readPolicy has reported that nothing is signed
		files = slices.DeleteFunc(files, func(name string) bool { return r.Manifest.exports(name) })
	}
	hint := ""
	if r.Manifest.Files[sealName] != "" && policy != nil {
		text, err := f.read(sealName)
		if err != nil {
			return err
		}
		if r.Seal, err = r.verifySeal(f, text, policy); err != nil {
			r.addError(sealName, err)
		} else if h != nil {
			r.Seal.addNames(h)
		}
		files = slices.DeleteFunc(files, func(name string) bool { return !r.Manifest.exports(name) })
	} else if slices.ContainsFunc(files, func(name string) bool { return !r.Manifest.exports(name) }) {
		hint = "; a pack is sealed only if the logs are signed and its creator may read their own audit records"
	}
	if len(files) > 0 {
		r.addUnproven("nothing proves that these files are unchanged: %s%s", strings.Join(files, ", "), hint)
	}
	return nil
}

var (
	errSeal          = errors.New("a file of the pack was modified, added or removed after the pack was sealed")
	errMalformedSeal = errors.New("the file is not a seal")
)

func (r *Report) verifySeal(f exportDir, text []byte, policy *checkpoint.Policy) (*Seal, error) {
	var s seal
	var record wire.AuditRecord
	if unmarshalStrict(text, &s) != nil || json.Unmarshal([]byte(s.Record), &record) != nil {
		return nil, errMalformedSeal
	}
	line, err := new(audit.Chain).Next([]byte(s.Record))
	digest := r.Manifest.packDigest()
	// Any caller can choose a request ID, but only a user who may create a pack can search the log.
	if err != nil || record.RequestID != hex.EncodeToString(digest[:]) || record.Action != string(rbac.SearchAudit) ||
		record.Result != audit.Success.String() || r.Scope != nil && r.Scope.Tenant != "" && r.Scope.Tenant != record.Tenant {
		return nil, errSeal
	}
	partial := r.Manifest.Files[sumsName] == ""
	if !partial {
		if err := r.Manifest.checkSums(f); err != nil {
			return nil, err
		}
	}
	if r.Manifest.Files[stateName] == "" { // without it, no table was compared with the logs
		return nil, fmt.Errorf("the pack was sealed without %s", stateName)
	}
	receipt := audit.Receipt{Node: line.Node, Sequence: line.Sequence, Hash: line.Hash}
	if _, err = verifyEmbedded(s.Proof, receipt, policy); err != nil {
		return nil, err
	}
	by := &Seal{UserID: record.Subject, Tenant: record.Tenant, At: parseTime(record.Time), Receipt: receipt.String(), Partial: partial}
	if name, ok := strings.CutPrefix(record.Resource, audit.SealResource); ok {
		by.Name = name
	}
	return by, nil
}

// addNames completes the seal with the last name and email address that the exported logs show for its user. It does
// not use the pack's list of users, which the sealer could have edited.
func (s *Seal) addNames(h *history) {
	var name string
	for _, r := range h.ordered(nil) {
		for _, c := range r.Changes {
			if r.exported && c.Object == userKind && c.ID == s.UserID {
				if name = c.Name; c.Field == "email" {
					s.Email = cmp.Or(c.New, c.Old)
				}
			}
		}
	}
	s.Name = cmp.Or(s.Name, name)
}
