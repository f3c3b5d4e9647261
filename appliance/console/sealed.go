package console

import (
	"log/slog"
	"net/http"

	"cryptoserve/api/wire"
)

// NewSealed returns the console of a sealed node. Every page shows why the node is sealed and how to unseal it, with
// status 503. The pages need no authentication, because /health/state publishes the same reason.
func NewSealed(api http.Handler, reason wire.Reason, drill bool, log *slog.Logger) (http.Handler, error) {
	c, err := newConsole(api, 0, log)
	if err != nil {
		return nil, err
	}
	c.drill = drill
	sealed := &page{
		Title: "This node is sealed",
		Lead:  "The console and the API are unavailable on this node until it is unsealed.",
		Alert: &alert{Level: "bad", Lines: []string{reason.Detail}, Next: reason.NextStep},
	}
	sealed.Alert.Buttons = []link{findingHelp("sealed")}
	c.mux = http.NewServeMux()
	c.mux.Handle("GET "+basePath+"/assets/{file}", c.assets)
	c.mux.HandleFunc("POST "+basePath+"/theme", c.public(setTheme))
	c.mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		c.render(c.newRequest(w, r), http.StatusServiceUnavailable, sealed)
	})
	return c, nil
}
