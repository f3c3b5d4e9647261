package console

import (
	"net/http"
	"net/url"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// Passkeys are the only feature that requires JavaScript, because WebAuthn is a browser API. console.js starts the
// ceremony through the REST API, adds the ceremony state and the authenticator's response to the form, and submits it.
// The handlers in this file do the rest.

const (
	passkeyPath    = basePath + "/passkey"
	confirmPath    = passkeyPath + "/confirm"
	addPasskeyPath = passkeyPath + "/add"
)

// WebAuthn ceremonies that a form can request. console.js uses the same names.
const (
	passkeyModeSignIn  = "show"
	passkeyModeConfirm = "confirm"
	passkeyModeAdd     = "add"
)

// passkeyHiddenFields returns the hidden fields of a passkey form. console.js fills in the "state" and "answer" fields.
func passkeyHiddenFields(next string) []field {
	return []field{{Name: "next", Value: next}, {Name: "state"}, {Name: "answer"}}
}

// parsePasskeyResponse returns the authenticator's response that the script added to a form.
func parsePasskeyResponse(f formValues) (wire.PasskeyAnswer, *alert) {
	if f.Get("answer") == "" {
		return wire.PasskeyAnswer{}, &alert{
			Level: "bad", Lines: []string{"Passkeys require JavaScript, which did not run in your browser."}, Next: "Enable JavaScript for this site and try again.",
		}
	}
	return wire.PasskeyAnswer{State: f.Get("state"), Answer: f.Get("answer")}, nil
}

// isPasskeyOrigin reports whether the browser is using address, the only origin at which passkeys are valid.
func (v *request) isPasskeyOrigin(address string) bool {
	return strings.EqualFold(address, "https://"+strings.TrimSuffix(v.r.Host, ":443"))
}

// passkeySignIn returns the passkey button of the sign-in page, or nil if passkeys are not configured.
func passkeySignIn(v *request, address, next string) []section {
	const button = "Sign in with a passkey"
	switch {
	case address == "":
		return nil
	case v.isPasskeyOrigin(address):
		return []section{{Form: &formSpec{URL: passkeyPath, Passkey: passkeyModeSignIn, Hidden: passkeyHiddenFields(next), Button: button, Secondary: true}}}
	default:
		return []section{{Buttons: []link{{Text: button + " at " + address, URL: address + signInPath + "?next=" + url.QueryEscape(next)}}}}
	}
}

func signInWithPasskey(v *request) (*page, error) {
	submitted := formValues{v.r.PostForm}
	next := safeRedirect(submitted.Get("next"))
	return v.finishCeremony(submitted, next, func(answer wire.PasskeyAnswer) error {
		_, err := v.api.SignInWithPasskey(v.ctx, answer)
		return err
	}, func(why *alert) (*page, error) { return signInForm(v, next, nil, why) })
}

// finishCeremony completes a WebAuthn ceremony. It passes the authenticator's response to the callback "do" and then
// redirects to the URL "next". On failure, it redisplays the form with the callback "again".
func (v *request) finishCeremony(submitted formValues, next string, do func(wire.PasskeyAnswer) error, again func(*alert) (*page, error)) (*page, error) {
	answer, why := parsePasskeyResponse(submitted)
	if why != nil {
		return again(why)
	}
	v.console.sessions.Invalidate(v.sessionHash()) // the cached session may still demand a passkey
	if err := do(answer); err != nil {
		return retryForm(v, err, again)
	}
	http.Redirect(v.w, v.r, next, http.StatusSeeOther)
	return nil, nil //nolint:nilnil // the response has been written
}

// passkeyRedirect returns the page at which the user must first register or present a passkey, if the user's role
// requires one. It returns "" if no such step is needed.
func (v *request) passkeyRedirect() string {
	if strings.HasPrefix(v.r.URL.Path, passkeyPath+"/") || v.r.URL.Path == basePath+"/sign-out" {
		return ""
	}
	next := ""
	if v.r.Method == http.MethodGet {
		next = "?next=" + url.QueryEscape(v.r.URL.RequestURI())
	}
	switch v.user.PasskeyNeeded {
	case "show":
		return confirmPath + next
	case "add":
		if v.user.User.InitialPassword {
			return v.passwordRedirect()
		}
		return addPasskeyPath + next
	default:
		return ""
	}
}

// confirmPage requests a passkey from a user who signed in with another method.
func confirmPage(v *request) (*page, error) {
	return confirmForm(v, safeRedirect(v.query("next")), nil)
}

func confirmForm(v *request, next string, why *alert) (*page, error) {
	p := &page{Title: "Verify with your passkey", Alert: why, Lead: "Your role requires a passkey in addition to your sign-in method."}
	if !v.isPasskeyOrigin(v.user.PasskeyAddress) {
		p.Sections = passkeyOriginSections(v, confirmPath)
		return p, nil
	}
	p.Sections = []section{
		{Form: &formSpec{URL: confirmPath, Passkey: passkeyModeConfirm, Hidden: passkeyHiddenFields(next), Button: "Use your passkey"}},
		{Text: []string{"If you lost your passkey, ask an administrator to remove it, then add a new one."}},
	}
	return p, nil
}

func confirmWithPasskey(v *request) (*page, error) {
	submitted := formValues{v.r.PostForm}
	next := safeRedirect(submitted.Get("next"))
	return v.finishCeremony(submitted, next, func(answer wire.PasskeyAnswer) error {
		_, err := v.api.ConfirmWithPasskey(v.ctx, answer)
		return err
	}, func(why *alert) (*page, error) { return confirmForm(v, next, why) })
}

// passkeyOriginSections explains that passkeys are not configured, or links to the origin where they are valid.
func passkeyOriginSections(v *request, page string) []section {
	if v.user.PasskeyAddress == "" {
		return []section{{Text: []string{
			"Passkeys are not enabled. They require a DNS name shared by all nodes and a certificate that " +
				"browsers trust. An operator enables them by setting sign_in.base_url in the cluster settings.",
		}}}
	}
	return []section{{Text: []string{"Passkeys are valid only at " + v.user.PasskeyAddress + "."}, Buttons: []link{{Text: "Continue at that address", URL: v.user.PasskeyAddress + page}}}}
}

func addPasskeyPage(v *request) (*page, error) {
	next := pageURL("account")
	if v.query("next") != "" {
		next = safeRedirect(v.query("next"))
	}
	return addPasskeyForm(v, next, nil, nil)
}

func addPasskeyForm(v *request, next string, submitted *formValues, why *alert) (*page, error) {
	p := &page{Title: "Add a passkey", Alert: why, Lead: "A passkey lets you sign in with your fingerprint, face " +
		"or device PIN. Other sites cannot use it."}
	back := pageURL("account")
	if v.user.PasskeyNeeded != "" {
		p.Lead, back = "Your role requires a passkey. Add one to continue.", ""
	}
	if v.user.User.InitialPassword {
		p.Alert = v.initialPasswordAlert()
		return p, nil
	}
	if !v.isPasskeyOrigin(v.user.PasskeyAddress) {
		p.Sections = passkeyOriginSections(v, addPasskeyPath)
		return p, nil
	}
	fields := []field{{Name: "name", Label: "Passkey name", Kind: textField, Required: true, Help: "For example, phone or security key."}}
	if v.user.User.HasPassword {
		fields = append(fields, field{
			Name: "password", Label: "Your password", Kind: passwordField, Required: v.user.Session.Passkey == "", Autocomplete: "current-password",
			Help: "Not required if you signed in with a passkey in the last 10 minutes.",
		})
	}
	if submitted != nil {
		fields = withSubmitted(fields, *submitted)
	}
	p.Sections = []section{{Form: &formSpec{URL: addPasskeyPath, Passkey: passkeyModeAdd, Hidden: passkeyHiddenFields(next), Fields: fields, Button: "Add passkey", CancelURL: back}}}
	return p, nil
}

func addPasskey(v *request) (*page, error) {
	submitted := formValues{v.r.PostForm}
	next := safeRedirect(submitted.Get("next"))
	return v.finishCeremony(submitted, next, func(answer wire.PasskeyAnswer) error {
		_, err := v.api.AddPasskey(v.ctx, wire.AddPasskeyRequest{Name: submitted.text("name"), State: answer.State, Answer: answer.Answer})
		return err
	}, func(why *alert) (*page, error) { return addPasskeyForm(v, next, &submitted, why) })
}

// passkeySections returns the passkey section of the account page.
func passkeySections(v *request) ([]section, error) {
	if v.user.PasskeyAddress == "" {
		about := passkeyOriginSections(v, "")
		about[0].Title = "Passkeys"
		return about, nil
	}
	passkeys, err := v.api.Passkeys(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: []string{"Name", "Created", "Last used", ""}, Empty: "No passkeys. Add one on each of two devices, in case you lose one."}
	for _, k := range passkeys {
		used := text("never")
		if k.UsedAt != "" {
			used = timeCell(k.UsedAt)
		}
		t.Rows = append(t.Rows, []cell{text(k.Name), timeCell(k.CreatedAt), used, {Buttons: v.buttons(k.ID, "remove-passkey")}})
	}
	add := link{Text: "Add a passkey", URL: addPasskeyPath}
	if !v.isPasskeyOrigin(v.user.PasskeyAddress) {
		add.URL = v.user.PasskeyAddress + addPasskeyPath
	}
	return []section{{Title: "Passkeys", Table: t, Buttons: []link{add}}}, nil
}

func passkeyName(v *request, id string) (string, error) {
	passkeys, err := v.api.Passkeys(v.ctx)
	for _, k := range passkeys {
		if k.ID == id {
			return k.Name, nil
		}
	}
	return id, err
}

var passkeyOperations = []*operation{
	{
		name:       "remove-passkey",
		permission: rbac.RemovePasskey,
		label:      "Remove",
		title:      "Remove the passkey “{}”",
		planName:   "passkey.remove",
		targetName: passkeyName,
		returnURL:  accountURL,
		run: func(v *request, id string, _ formValues) (outcome, error) {
			name, err := passkeyName(v, id)
			if err != nil {
				return outcome{}, err
			}

			v.console.sessions.Invalidate(v.sessionHash())
			return done("The passkey “%s” was removed.", name), v.api.RemovePasskey(v.ctx, id)
		},
	},
	{
		name:       "remove-passkeys",
		permission: rbac.RemovePasskeys,
		label:      "Remove passkeys",
		title:      "Remove all passkeys of {}",
		planName:   "user.passkeys-remove",
		command:    "cryptoserve user remove-passkeys {}",
		targetName: userName,
		returnURL:  userURL,
		run: func(v *request, id string, _ formValues) (outcome, error) {
			u, err := v.api.User(v.ctx, id)
			if err != nil {
				return outcome{}, err
			}

			return done("Removed %s of %s.", plural(u.Passkeys, "passkey"), u.Name), v.api.RemovePasskeys(v.ctx, id)
		},
	},
}
