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

func TestActivityCountsKMIPOperations(t *testing.T) {
	traffic := kmipOperations(server.KMIPTraffic{Operations: []server.Traffic{
		{Operation: "Encrypt", Answered: 1},
		{Operation: "Get", Answered: 2, Refused: map[string]uint64{"forbidden": 4}},
		{Operation: "other", Refused: map[string]uint64{"forbidden": 8}},
	}})

	got := sumCryptoTraffic(traffic, hsm.Work{})
	if got.Answered != 3 || got.Refused != 4 {
		t.Errorf("got %d successes and %d errors, want 3 and 4", got.Answered, got.Refused)
	}
}
