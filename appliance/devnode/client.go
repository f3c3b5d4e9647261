package devnode

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/appliance/internal/unattended"
)

// ownerClient returns a client with the session that WriteCredentials has written. It calls the API in process, so
// neither the listen address nor the certificate matters.
func ownerClient(n *unattended.Node) (*client.Client, error) {
	session, err := os.ReadFile(n.Dir.Path(sessionFile))
	if err != nil {
		return nil, err
	}
	return client.New(client.Config{
		Server: "https://localhost", Token: client.StaticToken(strings.TrimSpace(string(session))),
		Transport: localTransport{n.API}, UserAgent: "cryptoserved-dev",
	})
}

type localTransport struct{ api http.Handler }

func (t localTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	in := r.Clone(r.Context())
	in.RequestURI = r.URL.RequestURI()
	in.RemoteAddr = "127.0.0.1:0"
	if in.Body == nil {
		in.Body = http.NoBody
	}

	out := httptest.NewRecorder()
	t.api.ServeHTTP(out, in)

	response := out.Result()
	response.Request = r
	return response, nil
}
