package console

import (
	"errors"
	"net/http"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

// A device login (RFC 8628) takes two forms: the user enters the code, and then sees the client and decides.

// devicePage serves the verification URL that the CLI prints.
func devicePage(v *request) (*page, error) {
	return enterDeviceCodeOperation.page(v, v.query("code"), nil, nil)
}

var enterDeviceCodeOperation = &operation{
	name:       "approve-sign-in",
	permission: rbac.DecideDevice,
	label:      "Approve device login",
	title:      "Approve device login",
	button:     "Continue",
	command:    "cryptoserve approve-login CODE",
	returnURL:  accountURL,
	fields: func(_ *request, code string) ([]field, error) {
		return []field{{Name: "code", Label: "Code shown by the client", Kind: textField, Required: true, Value: code}}, nil
	},
	run: func(v *request, _ string, f formValues) (outcome, error) {
		if f.text("code") == "" {
			return outcome{}, &fieldError{"code", "is required"}
		}

		d, err := v.api.Device(v.ctx, f.text("code"))
		switch {
		case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrNoName):
			return outcome{}, &fieldError{"code", "matches no pending login; check it, or start the login again"}
		case err != nil:
			return outcome{}, err
		case d.State != "pending":
			return outcome{}, &fieldError{"code", "belongs to a login that was already " + d.State}
		}

		http.Redirect(v.w, v.r, decideDeviceOperation.url(d.UserCode), http.StatusSeeOther) // #nosec G710 -- a page of the console
		return outcome{sent: true}, nil
	},
}

var decideDeviceOperation = &operation{
	name:       "decide-sign-in",
	permission: rbac.DecideDevice,
	label:      "Review",
	title:      "Review device login",
	button:     "Submit decision",
	command:    "cryptoserve approve-login {}",
	returnURL:  accountURL,
	plan: func(v *request, code string) ([]string, error) {
		d, err := v.api.Device(v.ctx, code)
		if err != nil {
			return nil, err
		}

		return []string{
			"“" + d.Client + "” at " + d.Source + " requests a login with code " + d.UserCode +
				". If you approve, that client can act with all of your permissions.",
			"Approve only a login that you just started yourself. If someone sent you this code, deny the request.",
		}, nil
	},
	fields: func(*request, string) ([]field, error) {
		return []field{decisionField(choice{Value: "deny", Label: "Deny"})}, nil
	},
	run: func(v *request, code string, f formValues) (outcome, error) {
		approve, err := f.decision("deny")
		if err != nil {
			return outcome{}, err
		}

		d, err := v.api.DecideDevice(v.ctx, wire.DecideDeviceRequest{UserCode: code, Approve: approve})
		if d.State == "denied" {
			return notDone("The login of “%s” at %s was denied. It has no access.", d.Client, d.Source), err
		}
		return done("The login of “%s” at %s was approved. Return to the client.", d.Client, d.Source), err
	},
}
