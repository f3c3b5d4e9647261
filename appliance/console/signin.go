package console

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// safeRedirect returns next if it is a page of the console, or else the home page, to prevent open redirects.
func safeRedirect(next string) string {
	u, err := url.Parse(next)
	if err != nil || u.IsAbs() || u.Host != "" || strings.ContainsAny(next, "\\\r\n") || strings.Contains(next, "//") ||
		!strings.HasPrefix(u.Path, basePath+"/") && u.Path != devicePath {
		return basePath + "/"
	}
	return next
}

func signInPage(v *request) (*page, error) {
	return signInForm(v, safeRedirect(v.query("next")), nil, cmp.Or(v.outageAlert(), signInFailure(v)))
}

func signInForm(v *request, next string, submitted *formValues, why *alert) (*page, error) {
	fields := []field{
		{Name: "username", Label: "Username", Kind: textField, Required: true, Autocomplete: "username"},
		{Name: "password", Label: "Password", Kind: passwordField, Required: true, Autocomplete: "current-password"},
		{Name: "tenant", Label: "Tenant", Kind: textField, Help: "Required only if the appliance has multiple tenants.", Autocomplete: "organization"},
	}
	if submitted != nil {
		fields = withSubmitted(fields, *submitted)
	}
	p := &page{Title: "Sign in", Alert: why, Sections: []section{{Form: &formSpec{
		URL: signInPath, Hidden: []field{{Name: "next", Value: next}}, Fields: fields, Button: "Sign in",
	}}}}

	// On a full audit disk, this call can fail while the logins still work.
	if current, err := v.api.SignInWays(v.ctx); err == nil {
		v.console.signInWays.Store(&current)
	}
	ways := v.console.signInWays.Load()
	if ways == nil {
		return p, nil
	}

	p.Sections = append(p.Sections, passkeySignIn(v, ways.PasskeyAddress, next)...)
	for _, provider := range ways.Providers {
		p.Sections = append(p.Sections, section{Buttons: []link{{
			Text: "Sign in with " + provider.DisplayName, URL: provider.LoginPath + "?redirect=" + url.QueryEscape(next),
		}}})
	}
	p.Sections = append(p.Sections, section{Buttons: []link{{Text: "Accept an invitation", URL: pageURL("invitation")}}})
	return p, nil
}

func signIn(v *request) (*page, error) {
	submitted := formValues{v.r.PostForm}
	next := safeRedirect(submitted.Get("next"))
	_, err := v.api.Login(v.ctx, wire.LoginRequest{
		Tenant: submitted.text("tenant"), Username: submitted.text("username"), Password: submitted.Get("password"),
	})
	if err != nil {
		return retryForm(v, err, func(why *alert) (*page, error) {
			if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusUnauthorized {
				why.Next = "Check the username, password and tenant, and try again."
			}
			return signInForm(v, next, &submitted, why)
		})
	}
	http.Redirect(v.w, v.r, next, http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}

// retryForm redisplays a form with the API's error message. Unlike renderError, it does not redirect on status 401,
// which here means that the submitted credentials were wrong.
func retryForm(v *request, err error, show func(*alert) (*page, error)) (*page, error) {
	var apiErr *client.Error
	if !errors.As(err, &apiErr) {
		return nil, err
	}
	p, err := show(v.errorAlert(apiErr))
	if err != nil {
		return nil, err
	}
	v.console.render(v, apiErr.Status, p)
	return nil, nil //nolint:nilnil // the response has been written
}

// invitationFragment precedes the code in an invitation link. Browsers send a fragment in neither the request nor the
// Referer header (RFC 9110 section 10.1.3), so the code cannot reach an access log.
const invitationFragment = "#code="

// invitationSections shows a new invitation.
func invitationSections(v *request, invitation, expiresAt string) []section {
	return []section{{
		Text: []string{"Send this link privately: anyone who has it can create the account. It is single-use, expires " +
			timeCell(expiresAt).Text + " and is shown only once."},
		Code: &code{Label: "Invitation link", Text: v.user.Server + pageURL("invitation") + invitationFragment + invitation},
	}, {
		Code: &code{Label: "Invitation code, for the CLI or single sign-on", Text: invitation},
	}}
}

// invitationCode returns the code of an invitation link. It returns other text unchanged.
func invitationCode(entered string) string {
	if _, invitation, ok := strings.Cut(entered, invitationFragment); ok {
		return invitation
	}
	return entered
}

func invitationPage(v *request) (*page, error) { return invitationForm(v.query("code"), nil, nil) }

func invitationForm(invitation string, submitted *formValues, why *alert) (*page, error) {
	fields := []field{
		{
			Name: "code", Label: "Invitation link or code", Kind: textField, Required: true, Value: invitation,
			Help: "If this field is empty, paste the link that you received.",
		},
		{Name: "name", Label: "Username", Kind: textField, Required: true, Autocomplete: "username"},
		{Name: "password", Label: "Password", Kind: passwordField, Required: true, Autocomplete: "new-password", Help: "At least 12 characters."},
		{Name: "again", Label: "Confirm password", Kind: passwordField, Required: true, Autocomplete: "new-password"},
	}
	if submitted != nil {
		fields = withSubmitted(fields, *submitted)
	}
	return &page{Title: "Accept an invitation", Alert: why, Sections: []section{{Form: &formSpec{
		URL: pageURL("invitation"), Fields: fields, Button: "Create account", CancelURL: signInPath,
	}}}}, nil
}

func acceptInvitation(v *request) (*page, error) {
	submitted := formValues{v.r.PostForm}
	if submitted.Get("password") != submitted.Get("again") {
		return invitationForm("", &submitted, &alert{Level: "bad", Lines: []string{"The passwords do not match."}})
	}
	_, err := v.api.AcceptInvitation(v.ctx, wire.AcceptInvitationRequest{
		Code: invitationCode(submitted.text("code")), Name: submitted.text("name"), Password: submitted.Get("password"),
	})
	if err != nil {
		return retryForm(v, err, func(why *alert) (*page, error) {
			if apiErr, ok := errors.AsType[*client.Error](err); ok && apiErr.Status == http.StatusUnauthorized {
				why.Next = "Invitations are single-use and expire. If you already accepted this one, sign in. " +
					"Otherwise, check that the link is complete, or ask for a new one."
			}
			return invitationForm("", &submitted, why)
		})
	}
	v.console.names.InvalidateAll() // show the new user by name
	http.Redirect(v.w, v.r, basePath+"/", http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}

// signOut also sends a session that has already ended, so that the API waits until no node accepts it.
func signOut(v *request) (*page, error) {
	v.freeSlot() // the API limits the requests that wait
	defer v.console.sessions.Invalidate(v.sessionHash())

	if err := v.api.Logout(v.ctx); err != nil {
		return nil, err
	}
	http.Redirect(v.w, v.r, signInPath, http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}
