package console

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"cryptoserve/api/client"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
)

// provisionedNode is a provisioned node that does not start until the user has recorded its one-time secrets.
type provisionedNode struct {
	wire.FirstRunRecord
	answers   string // in first-run.yaml format
	backupDir string // empty unless it is a share
	opened    []bool // which shares have been viewed
	confirmed bool   // the user confirmed recording all secrets
}

func (s *setupWizard) secretsPage(v *request, b *setupSession) (*page, error) {
	if b.provisioned == nil {
		return s.redirect(v, "")
	}
	return secretsForm(b, nil), nil
}

// unlessReplaced guards a page that shows the result of provisioning, which another browser may have discarded.
func (s *setupWizard) unlessReplaced(h setupHandler) setupHandler {
	return func(v *request, b *setupSession) (*page, error) {
		if b.provisioned == nil || !s.replaced(b) {
			return h(v, b)
		}

		return &page{
			Title: "No longer valid", Parent: &link{Text: "Settings", URL: setupPath},
			Alert: &alert{
				Level: "bad", Lines: []string{"The node was provisioned again from another browser. The passwords " +
					"and shares shown in this one are no longer valid; destroy any printed copies."},
				Next: "Continue in the other browser.",
			},
		}, nil
	}
}

func secretsForm(b *setupSession, why *alert) *page {
	r := b.provisioned
	passwords := section{Title: "Initial passwords", Text: []string{
		"Each owner signs in with their initial password and then changes it. Until then, they cannot request or approve " +
			"anything under dual control.",
	}}
	for _, o := range r.Owners {
		passwords.Facts = append(passwords.Facts, fact{o.Name, mono(o.Password)})
	}
	p := &page{
		Title: "Record the secrets", Parent: &link{Text: "Settings", URL: setupPath}, Alert: why,
		Lead: "The node is provisioned but not started. These secrets cannot be shown again after you start the " +
			"node. If the service restarts before you finish, repeat the setup and destroy any printed copies.",
		Sections: []section{passwords},
	}
	if len(r.Shares) > 0 {
		shares := &table{Columns: []string{"Share", "Status"}}
		for i := range r.Shares {
			is := stateCell("waiting")
			if is.Text = "not viewed"; r.opened[i] {
				is = stateCell("done")
				is.Text = "viewed"
			}
			shares.Rows = append(shares.Rows, []cell{{Text: shareTitle(r, i), URL: setupPath + "/papers/" + strconv.Itoa(i+1)}, is})
		}
		p.Sections = append(p.Sections, section{Title: "Custodian shares", Table: shares, Text: []string{
			"Open each share with only its custodian present. The custodian prints the share or writes it down. " +
				"Anyone with the threshold number of shares and a backup can decrypt all data.",
		}})
	}
	if r.Invitation != "" {
		p.Sections = append(p.Sections, section{
			Title: "Invitation for the next node", Text: []string{"This invitation admits one node and expires " + timeCell(r.InvitationEnds).Text + "."},
			Code: &code{Label: "Invitation", Text: r.Invitation},
		}, section{
			Text: []string{"Run this command on the next node's host, or paste it into that node's join form."},
			Code: &code{Label: "Join command", Text: interview.JoinCommand(r.Invitation, r.backupDir)},
		})
	}
	p.Sections = append(p.Sections, section{Form: &formSpec{URL: setupPath + "/papers", Button: "Continue", Fields: []field{
		{Name: "kept", Label: "I have recorded and checked all passwords and shares", Kind: checkboxField, Required: true},
	}}})
	return p
}

func shareTitle(r *provisionedNode, i int) string {
	return fmt.Sprintf("Share %d of %d", i+1, len(r.Shares))
}

// replaced reports whether the secrets in wizard session b are obsolete. That is the case if the node's provisioning
// was discarded, or if another session has provisioned the node again.
func (s *setupWizard) replaced(b *setupSession) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest == nil || s.latest.Cluster != b.provisioned.Cluster
}

func (s *setupWizard) sharePage(v *request, b *setupSession) (*page, error) {
	if b.provisioned == nil {
		return s.redirect(v, "")
	}
	n, err := strconv.Atoi(v.pathValue("share"))
	if err != nil || n < 1 || n > len(b.provisioned.Shares) {
		return nil, errNotFound
	}
	b.provisioned.opened[n-1] = true
	return &page{
		Title: shareTitle(b.provisioned, n-1), Parent: &link{Text: "All shares", URL: setupPath + "/papers"},
		Lead:     "For one custodian only. Print this page, or copy it by hand and check each group of digits.",
		Sections: []section{{Code: &code{Label: "Store this share in an envelope, separately from the other shares.", Text: b.provisioned.Shares[n-1]}}},
	}, nil
}

// confirmSecrets continues once the user confirms that all secrets are recorded.
func (s *setupWizard) confirmSecrets(v *request, b *setupSession) (*page, error) {
	if b.provisioned == nil {
		return s.redirect(v, "")
	}
	missing := slices.Index(b.provisioned.opened, false)
	switch {
	case missing >= 0:
		return s.renderRejection(v, http.StatusBadRequest, secretsForm(b, &alert{
			Level: "bad", Lines: []string{shareTitle(b.provisioned, missing) + " has not been viewed. Give it to its custodian before you continue."},
		}))
	case !(formValues{v.r.PostForm}).checked("kept"):
		return s.renderRejection(v, http.StatusBadRequest, secretsForm(b, &alert{
			Level: "bad", Lines: []string{"Confirm that you have recorded all secrets. They cannot be shown again."},
		}))
	}
	b.provisioned.confirmed = true
	return s.redirect(v, "/record")
}

// recordPage shows a printable setup record that contains no secrets.
func (s *setupWizard) recordPage(v *request, b *setupSession) (*page, error) {
	if b.provisioned == nil || !b.provisioned.confirmed {
		return s.redirect(v, "/papers")
	}
	r := b.provisioned
	var owners []string
	for _, o := range r.Owners {
		owners = append(owners, o.Name)
	}
	p := &page{
		Title: "Setup record", Parent: &link{Text: "Secrets", URL: setupPath + "/papers"},
		Lead: "Print this page for your records. It contains no secrets.",
		Sections: []section{
			{Facts: []fact{
				{"Node", text(r.Name + ", " + r.Node)}, {"Cluster", text(r.Cluster)}, {"Created", timeCell(r.MadeAt)}, {"Address", text(r.Server)},
				{"Master key check value", mono(r.MasterKCV)}, {"FIPS", text(r.FIPS)}, {"Owners", listCell(owners, "none")},
				{"Custodians", text(r.Custodians)}, {"Backups", listCell(r.Backups, "none")},
			}},
			{Title: "Notes", Text: noteLines(r.Notes)},
			{
				Title: "CA certificate for clients and browsers", Facts: []fact{{"SHA-256 fingerprint", mono(certificateFingerprint(r.CA))}},
				Code: &code{Label: "Save as ca.pem", Text: r.CA},
			},
		},
	}
	p.Sections = append(p.Sections, section{Title: "Settings", Code: &code{Label: "Input for 'cryptoserve init --file'", Text: r.answers}})
	if r.Invitation != "" {
		p.Sections = append(p.Sections, section{Title: "Add the next node", Text: []string{
			"Start the next node and open its address in a browser. Select “Join an existing cluster” and enter " +
				"the join command.",
			"The new node displays a fingerprint. An owner verifies it on the Nodes page of this console and " +
				"approves the request. If there are several owners, two must approve it, after changing their passwords.",
		}})
	}
	p.Sections = append(p.Sections, section{
		Title: "Start the node", Text: []string{
			"The node switches to a certificate issued by the cluster CA, so your browser shows another warning " +
				"unless it trusts the CA above. " + r.Owners[0].Name +
				" can then sign in.",
			"Move the file force-new.credential from the data directory to a safe place off the host. You need it " +
				"to force a new cluster after quorum loss. Without it, you can recover only by restoring a " +
				"backup.",
		},
		Form: &formSpec{URL: setupPath + "/record", Button: "Start the node"},
	})
	return p, nil
}

// certificateFingerprint returns the formatted SHA-256 fingerprint of a PEM certificate, or "unknown" if it cannot be
// parsed.
func certificateFingerprint(text string) string {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return "unknown"
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return "unknown"
	}
	sum := sha256.Sum256(certificate.Raw)
	return formatFingerprint(hex.EncodeToString(sum[:]))
}

// startNode completes the setup and redirects to the sign-in page, which the provisioned node serves once it has
// started.
func (s *setupWizard) startNode(v *request, b *setupSession) (*page, error) {
	if b.provisioned == nil || !b.provisioned.confirmed {
		return s.redirect(v, "/papers")
	}
	err := v.api.ConfirmRecord(context.WithoutCancel(v.ctx), b.provisioned.FirstRunRecord)
	if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusConflict {
		return s.renderRejection(v, apiErr.Status, &page{
			Title: "The node was not started", Parent: &link{Text: "Settings", URL: setupPath},
			Alert: &alert{Level: "bad", Lines: v.errorAlert(apiErr).Lines, Next: "Continue in the browser that " +
				"provisioned the node most recently. Destroy any secrets printed from an earlier attempt."},
		})
	}
	if err != nil {
		return nil, err
	}
	return s.redirectToSignIn(v)
}

// redirectToSignIn ends the wizard session and redirects to the provisioned node's sign-in page.
func (*setupWizard) redirectToSignIn(v *request) (*page, error) {
	clearSetupCookie(v.w)
	v.w.Header().Set("Connection", "close") // the next connection reaches the provisioned node
	http.Redirect(v.w, v.r, signInPath, http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}
