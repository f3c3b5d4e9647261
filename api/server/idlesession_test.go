package server_test

import (
	"net/http"
	"testing"

	"cryptoserve/engine/usecase"
)

func TestBackgroundRequestsLeaveASessionIdle(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	background := withHeader("Console-Background", "1")

	requestLater := func(want int, edit ...func(*http.Request)) {
		t.Helper()
		f.Clock.Advance(usecase.SessionIdle * 2 / 3)
		if got := f.do(t, http.MethodGet, "/api/v1/cluster", "", edit...); got.StatusCode != want {
			t.Fatalf("got status %d, want %d", got.StatusCode, want)
		}
		f.Engine.Admission.WaitBackground()
	}

	requestLater(http.StatusOK)
	requestLater(http.StatusOK, background)
	requestLater(http.StatusUnauthorized, background)
}
