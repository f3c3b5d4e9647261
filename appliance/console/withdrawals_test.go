package console

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

func TestFormWithNothingToRevokeWaits(t *testing.T) {
	for action, want := range map[rbac.Action]bool{rbac.DeleteApplication: true, rbac.CreateContext: false} {
		waited := false
		v := visitWith(t, func(w http.ResponseWriter, r *http.Request) {
			waited = waited || r.Header.Get(wire.AwaitRevocationsHeader) != ""
			w.WriteHeader(http.StatusNotFound)
		}, pageURL())
		v.permission = action

		_, _ = confirmingWithdrawal(func(*request) (*page, error) { return nil, errNotFound })(v)
		if waited != want {
			t.Errorf("%s: waited = %t", action, waited)
		}
	}
}

func TestSignOutSendsAnEndedSession(t *testing.T) {
	var last string
	v := visitWith(t, func(w http.ResponseWriter, r *http.Request) {
		last = r.URL.Path
		w.WriteHeader(http.StatusUnauthorized)
	}, basePath+"/sign-out")
	v.r.Method = http.MethodPost

	w := httptest.NewRecorder()
	v.console.ServeHTTP(w, v.r)
	if last != "/api/v1/auth/logout" || w.Header().Get("Location") != signInPath {
		t.Errorf("the last API call was %q, and the response leads to %q", last, w.Header().Get("Location"))
	}
}
