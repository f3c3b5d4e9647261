package health

import (
	"testing"

	"cryptoserve/api/server"
	"cryptoserve/hsm"
)

func TestActivityCountsTransitRequests(t *testing.T) {
	got := sumCryptoTraffic([]server.Traffic{
		{Route: "POST /v1/transit/encrypt/{name}", Operation: "transit/encrypt", Answered: 1},
		{Route: "POST /api/v1/crypto/encrypt (stream)", Answered: 2},
		{Route: "GET /v1/sys/health", Answered: 4},
	}, hsm.Work{})
	if got.Answered != 3 {
		t.Errorf("got %d requests, want 3", got.Answered)
	}
}
