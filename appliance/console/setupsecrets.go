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

// firstRun is a node that was made and waits until what it shows once is on paper.
type firstRun struct {
	wire.FirstRunRecord
	answers string // as first-run.yaml has them
	opened  []bool // which shares somebody has looked at
	kept    bool   // all is on paper
}

func (s *setup) papersPage(v *visit, b *setupBrowser) (*page, error) {
	if b.run == nil {
		return s.goOn(v, "")
	}
	return s.papers(b, nil), nil
}

func (s *setup) papers(b *setupBrowser, why *alert) *page {
	if why == nil && s.replaced(b) {
		why = &alert{
			Level: "bad", Lines: []string{"The node was made anew in another browser. What stands here is worthless: destroy what you have printed."},
			Next: "Go on there.",
		}
	}
	r := b.run
	passwords := part{Title: "First passwords", Text: []string{"Each owner signs in with theirs, and changes it then."}}
	for _, o := range r.Owners {
		passwords.Facts = append(passwords.Facts, fact{o.Name, mono(o.Password)})
	}
	p := &page{
		Title: "Write this down", Up: &link{Text: "The answers", To: setupPath}, Alert: why,
		Lead: "The node is made and not started yet. What stands here is shown until you start it, and never again. If the node restarts before, " +
			"begin again, and destroy what you have printed.",
		Parts: []part{passwords},
	}
	if len(r.Shares) > 0 {
		shares := &table{Columns: []string{"Paper", "State"}}
		for i := range r.Shares {
			is := state("waiting")
			if is.Text = "not opened yet"; r.opened[i] {
				is = state("done")
				is.Text = "opened"
			}
			shares.Rows = append(shares.Rows, []cell{{Text: shareTitle(r, i), To: setupPath + "/papers/" + strconv.Itoa(i+1)}, is})
		}
		p.Parts = append(p.Parts, part{Title: "Papers for the custodians", Table: shares, Text: []string{
			"Open each with its custodian alone, who prints it or writes it down. Whoever has enough of them and a backup can read everything.",
		}})
	}
	if r.Invitation != "" {
		p.Parts = append(p.Parts, part{
			Title: "Invitation for the next node", Text: []string{"One node can join with it, until " + when(r.InvitationEnds).Text + "."},
			Code: &code{Label: "Invitation", Text: r.Invitation},
		})
	}
	p.Parts = append(p.Parts, part{Form: &formPart{To: setupPath + "/papers", Button: "Go on", Fields: []field{
		{Name: "kept", Label: "All of this is written down or printed, and checked", Kind: checkField, Required: true},
	}}})
	return p
}

func shareTitle(r *firstRun, i int) string { return fmt.Sprintf("Share %d of %d", i+1, len(r.Shares)) }

// replaced reports whether another browser has made the node anew.
func (s *setup) replaced(b *setupBrowser) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest == nil || s.latest.Cluster != b.run.Cluster
}

func (s *setup) sharePage(v *visit, b *setupBrowser) (*page, error) {
	if b.run == nil {
		return s.goOn(v, "")
	}
	n, err := strconv.Atoi(v.name("share"))
	if err != nil || n < 1 || n > len(b.run.Shares) {
		return nil, errNoPage
	}
	b.run.opened[n-1] = true
	return &page{
		Title: shareTitle(b.run, n-1), Up: &link{Text: "All papers", To: setupPath + "/papers"},
		Lead:  "For one custodian alone: print this page, or write it down, and compare each group of digits.",
		Parts: []part{{Code: &code{Label: "Keep it in an envelope, away from the others.", Text: b.run.Shares[n-1]}}},
	}, nil
}

// takePapers goes on when all is on paper.
func (s *setup) takePapers(v *visit, b *setupBrowser) (*page, error) {
	if b.run == nil {
		return s.goOn(v, "")
	}
	missing := slices.Index(b.run.opened, false)
	switch {
	case missing >= 0:
		return s.showRefused(v, http.StatusBadRequest, s.papers(b, &alert{
			Level: "bad", Lines: []string{shareTitle(b.run, missing) + " was not opened yet, so nobody has it."},
		}))
	case !(form{v.r.PostForm}).checked("kept"):
		return s.showRefused(v, http.StatusBadRequest, s.papers(b, &alert{
			Level: "bad", Lines: []string{"Say that all of this is written down: it cannot be shown again."},
		}))
	}
	b.run.kept = true
	return s.goOn(v, "/record")
}

// recordPage is the record of the first run without its secrets.
func (s *setup) recordPage(v *visit, b *setupBrowser) (*page, error) {
	if b.run == nil || !b.run.kept {
		return s.goOn(v, "/papers")
	}
	r := b.run
	var owners []string
	for _, o := range r.Owners {
		owners = append(owners, o.Name)
	}
	p := &page{
		Title: "Record of the first run", Up: &link{Text: "What was to be written down", To: setupPath + "/papers"},
		Lead: "Print it and put it away. Nothing in it is secret.",
		Parts: []part{
			{Facts: []fact{
				{"Node", text(r.Name + ", " + r.Node)}, {"Cluster", text(r.Cluster)}, {"Made", when(r.MadeAt)}, {"Address", text(r.Server)},
				{"Check value of the master key", mono(r.MasterKCV)}, {"FIPS", text(r.FIPS)}, {"Owners", list(owners, "none")},
				{"Custodians", text(r.Custodians)}, {"Backups", list(r.Backups, "none")},
			}},
			{Title: "Good to know", Text: notes(r.Notes)},
			{
				Title: "Certificate that programs and browsers trust", Facts: []fact{{"SHA-256 fingerprint", mono(certificateFingerprint(r.CA))}},
				Code: &code{Label: "Save it as ca.pem", Text: r.CA},
			},
		},
	}
	p.Parts = append(p.Parts, part{Title: "Your answers", Code: &code{Label: "As 'cryptoserve init --file' reads them", Text: r.answers}})
	if r.Invitation != "" {
		p.Parts = append(p.Parts, part{Title: "The next node", Text: []string{
			"Start it, and open its address in a browser as you did here. Choose that it joins a cluster, and give it the invitation.",
			"It shows digits. Another owner compares them with those under Nodes in the console of this node, and lets it in.",
		}})
	}
	p.Parts = append(p.Parts, part{
		Title: "Start the node", Text: []string{
			"It has a certificate of its cluster from now on, so your browser warns once more unless it has the one above. Then " + r.Owners[0].Name +
				" can sign in.",
			"Move force-new.credential out of its data directory and off the machine. Without that file a lost majority can be answered by a restore alone.",
		},
		Form: &formPart{To: setupPath + "/record", Button: "Start the node"},
	})
	return p, nil
}

// certificateFingerprint is that of a certificate in PEM, as people compare it.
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
	return grouped(hex.EncodeToString(sum[:]))
}

// startNode ends the first run. The node that serves then answers the browser, which waits for it.
func (s *setup) startNode(v *visit, b *setupBrowser) (*page, error) {
	if b.run == nil || !b.run.kept {
		return s.goOn(v, "/papers")
	}
	err := v.api.ConfirmRecord(context.WithoutCancel(v.ctx), b.run.FirstRunRecord)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusConflict {
		return s.showRefused(v, refused.Status, &page{
			Title: "The node was not started", Up: &link{Text: "The answers", To: setupPath},
			Alert: &alert{Level: "bad", Lines: v.explain(refused), Next: "Destroy what you have printed, unless you go on in the browser that made the node last."},
		})
	}
	if err != nil {
		return nil, err
	}
	return s.toSignIn(v)
}

// toSignIn sends a browser to the node that opens now.
func (*setup) toSignIn(v *visit) (*page, error) {
	endCookie(v.w)
	v.w.Header().Set("Connection", "close") // the next one is the serving node's
	http.Redirect(v.w, v.r, signInPath, http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the answer is written
}
