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
	"cryptoserve/api/wire"
)

// provisionedNode is a provisioned node that does not start until the user has recorded its one-time secrets.
type provisionedNode struct {
	wire.FirstRunRecord
	answers   string // in first-run.yaml format
	opened    []bool // which shares have been viewed
	confirmed bool   // the user confirmed recording all secrets
}

func (s *setupWizard) secretsPage(v *request, b *setupSession) (*page, error) {
	if b.provisioned == nil {
		return s.redirect(v, "")
	}
	return s.secretsForm(b, nil), nil
}

func (s *setupWizard) secretsForm(b *setupSession, why *alert) *page {
	if why == nil && s.replaced(b) {
		why = &alert{
			Level: "bad", Lines: []string{"The node was made anew in another browser. What stands here is worthless: destroy what you have printed."},
			Next: "Go on there.",
		}
	}
	r := b.provisioned
	passwords := section{Title: "First passwords", Text: []string{"Each owner signs in with theirs, and changes it then."}}
	for _, o := range r.Owners {
		passwords.Facts = append(passwords.Facts, fact{o.Name, mono(o.Password)})
	}
	p := &page{
		Title: "Write this down", Parent: &link{Text: "The answers", URL: setupPath}, Alert: why,
		Lead: "The node is made and not started yet. What stands here is shown until you start it, and never again. If the node restarts before, " +
			"begin again, and destroy what you have printed.",
		Sections: []section{passwords},
	}
	if len(r.Shares) > 0 {
		shares := &table{Columns: []string{"Paper", "State"}}
		for i := range r.Shares {
			is := stateCell("waiting")
			if is.Text = "not opened yet"; r.opened[i] {
				is = stateCell("done")
				is.Text = "opened"
			}
			shares.Rows = append(shares.Rows, []cell{{Text: shareTitle(r, i), URL: setupPath + "/papers/" + strconv.Itoa(i+1)}, is})
		}
		p.Sections = append(p.Sections, section{Title: "Papers for the custodians", Table: shares, Text: []string{
			"Open each with its custodian alone, who prints it or writes it down. Whoever has enough of them and a backup can read everything.",
		}})
	}
	if r.Invitation != "" {
		p.Sections = append(p.Sections, section{
			Title: "Invitation for the next node", Text: []string{"One node can join with it, until " + timeCell(r.InvitationEnds).Text + "."},
			Code: &code{Label: "Invitation", Text: r.Invitation},
		})
	}
	p.Sections = append(p.Sections, section{Form: &formSpec{URL: setupPath + "/papers", Button: "Go on", Fields: []field{
		{Name: "kept", Label: "All of this is written down or printed, and checked", Kind: checkboxField, Required: true},
	}}})
	return p
}

func shareTitle(r *provisionedNode, i int) string {
	return fmt.Sprintf("Share %d of %d", i+1, len(r.Shares))
}

// replaced reports whether the node that b provisioned has since been discarded or provisioned again by another session.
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
		Title: shareTitle(b.provisioned, n-1), Parent: &link{Text: "All papers", URL: setupPath + "/papers"},
		Lead:     "For one custodian alone: print this page, or write it down, and compare each group of digits.",
		Sections: []section{{Code: &code{Label: "Keep it in an envelope, away from the others.", Text: b.provisioned.Shares[n-1]}}},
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
		return s.renderRejection(v, http.StatusBadRequest, s.secretsForm(b, &alert{
			Level: "bad", Lines: []string{shareTitle(b.provisioned, missing) + " was not opened yet, so nobody has it."},
		}))
	case !(formValues{v.r.PostForm}).checked("kept"):
		return s.renderRejection(v, http.StatusBadRequest, s.secretsForm(b, &alert{
			Level: "bad", Lines: []string{"Say that all of this is written down: it cannot be shown again."},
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
		Title: "Record of the first run", Parent: &link{Text: "What was to be written down", URL: setupPath + "/papers"},
		Lead: "Print it and put it away. Nothing in it is secret.",
		Sections: []section{
			{Facts: []fact{
				{"Node", text(r.Name + ", " + r.Node)}, {"Cluster", text(r.Cluster)}, {"Made", timeCell(r.MadeAt)}, {"Address", text(r.Server)},
				{"Check value of the master key", mono(r.MasterKCV)}, {"FIPS", text(r.FIPS)}, {"Owners", listCell(owners, "none")},
				{"Custodians", text(r.Custodians)}, {"Backups", listCell(r.Backups, "none")},
			}},
			{Title: "Good to know", Text: noteLines(r.Notes)},
			{
				Title: "Certificate that programs and browsers trust", Facts: []fact{{"SHA-256 fingerprint", mono(certificateFingerprint(r.CA))}},
				Code: &code{Label: "Save it as ca.pem", Text: r.CA},
			},
		},
	}
	p.Sections = append(p.Sections, section{Title: "Your answers", Code: &code{Label: "As 'cryptoserve init --file' reads them", Text: r.answers}})
	if r.Invitation != "" {
		p.Sections = append(p.Sections, section{Title: "The next node", Text: []string{
			"Start it, and open its address in a browser as you did here. Choose that it joins a cluster, and give it the invitation.",
			"It shows digits. Another owner compares them with those under Nodes in the console of this node, and lets it in.",
		}})
	}
	p.Sections = append(p.Sections, section{
		Title: "Start the node", Text: []string{
			"It has a certificate of its cluster from now on, so your browser warns once more unless it has the one above. Then " + r.Owners[0].Name +
				" can sign in.",
			"Move force-new.credential out of its data directory and off the machine. Without that file a lost majority can be answered by a restore alone.",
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
			Title: "The node was not started", Parent: &link{Text: "The answers", URL: setupPath},
			Alert: &alert{Level: "bad", Lines: v.errorLines(apiErr), Next: "Destroy what you have printed, unless you go on in the browser that made the node last."},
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
	return nil, nil //nolint:nilnil // the answer is written
}
