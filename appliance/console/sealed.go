package console

import (
	"errors"
	"log/slog"
	"net/http"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

const unsealPath = basePath + "/unseal"

// NewSealed returns the console of a sealed node. Every page shows why the node is sealed and the form to unseal it,
// with status 503. The pages need no authentication, because /health/state publishes the same reason.
func NewSealed(api http.Handler, reason wire.Reason, drill bool, log *slog.Logger) (http.Handler, error) {
	c, err := newConsole(api, setupTimeout, log)
	if err != nil {
		return nil, err
	}
	c.site.Drill = drill
	c.mux = http.NewServeMux()
	c.mux.Handle("GET "+basePath+"/assets/{file}", c.assets)
	c.mux.HandleFunc("POST "+basePath+"/theme", c.public(setTheme))
	c.mux.HandleFunc("POST "+unsealPath, c.public(func(v *request) (*page, error) { return unseal(v, reason) }))
	c.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		v := c.newRequest(w, r)
		v.showsOutage = true
		c.render(v, http.StatusServiceUnavailable, sealedPage(reason, nil))
	})
	return c, nil
}

// sealedPage is the same whether or not the node has a stored PIN, and never contains submitted values.
func sealedPage(reason wire.Reason, why *alert) *page {
	form := section{
		Title: "Unseal",
		Text: []string{"A sealed node may use a temporary certificate. If your browser warned you, first check that " +
			"the certificate's SHA-256 fingerprint is the one in setup.json. Otherwise an impostor could get the PIN."},
		Form: &formSpec{URL: unsealPath, Button: "Unseal node", Fields: []field{
			{
				Name: "code", Label: "Setup code", Kind: passwordField, Required: true,
				Help: "Read it as root from setup.json in the node's data directory (by default /var/lib/cryptoserve). " +
					"It changes at every start and after 24 hours.",
			},
			{
				Name: "pin", Label: "HSM PIN", Kind: passwordField,
				Help: "Leave it empty if the node has a stored PIN. An HSM locks after a few incorrect PINs.",
			},
		}},
		Code: &code{Label: "To unseal from the node's host instead", Text: "cryptoserve unseal"},
	}
	if why != nil {
		form.Alerts = []alert{*why}
		markInvalid(form.Form.Fields, why)
	}
	return &page{
		Title: "This node is sealed", Wide: true, Sections: []section{form},
		Lead:  "The console and the API are unavailable on this node until it is unsealed.",
		Alert: &alert{Level: "bad", Lines: []string{reason.Detail}, Buttons: []link{findingHelp("sealed")}},
	}
}

// unseal makes the API call of 'cryptoserve unseal', once. The API verifies the setup code before it uses the PIN.
func unseal(v *request, reason wire.Reason) (*page, error) {
	err := sendUnseal(v, formValues{v.r.PostForm})
	if err == nil {
		v.w.Header().Set("Connection", "close") // the next connection reaches the unsealed node
		return &page{
			Title: "The node is unsealed", Lead: "It is starting, and serves requests as soon as it reaches a quorum.",
			Sections: []section{{Buttons: []link{{Text: "Sign in", URL: signInPath, Primary: true}}}},
		}, nil
	}
	if invalid, ok := errors.AsType[*fieldError](err); ok {
		why := &alert{Level: "bad", Lines: []string{invalid.detail}, Invalid: []string{invalid.field}}
		v.console.render(v, http.StatusBadRequest, sealedPage(reason, why))
		return nil, nil //nolint:nilnil // the response has been written
	}
	return retryForm(v, err, func(why *alert) (*page, error) {
		if apiErr, ok := errors.AsType[*client.Error](err); ok {
			why.Invalid = map[int][]string{http.StatusUnauthorized: {"code"}, http.StatusForbidden: {"pin"}}[apiErr.Status]
		}
		return sealedPage(reason, why), nil
	})
}

func sendUnseal(v *request, f formValues) error {
	setupCode := withoutSpaces(f.Get("code"))
	if setupCode == "" {
		return &fieldError{"code", "The setup code is required."}
	}
	var in wire.UnsealRequest
	if typed := f.Get("pin"); typed != "" {
		pin, err := userfile.PIN([]byte(typed))
		if err != nil { // as in the CLI, this costs no login attempt
			return &fieldError{"pin", "The PIN was not sent: it has surrounding spaces or quotes, or invisible characters."}
		}
		in.PIN = string(pin)
	}
	return v.api.WithToken(client.StaticToken(setupCode)).Unseal(v.ctx, in)
}
