package server_test

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"cryptoserve/api/server"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
)

// TestFailuresInSuccessfulResponses checks the counts of failures that a response with status 200 reports.
func TestFailuresInSuccessfulResponses(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	twoOfThree := strings.Replace(batchOfLast, "[", `[{"ciphertext":"AAAA"},{"ciphertext":""},`, 1)
	f.mustRun(encryptHello, postCrypto+"batch/decrypt"+twoOfThree, postCrypto+"batch/rewrap"+twoOfThree,
		sign, verify, computeMAC, verifyMAC)
	for _, request := range []string{
		postCrypto + "verify {" + strings.Replace(signed, `"message":"A`, `"message":"B`, 1) + `,"signature":"<.signature>"}`,
		strings.Replace(verifyMAC, `"message":"`, `"message":"AAAA`, 1),
		postCrypto + `password/verify {"password":"wrong","hash":"` + f.tenant().User(alice).Password + `"}`,
		`POST /api/v1/auth/verify {"access_token":"x"}`,
	} {
		if f.mustRun(request); f.Audit.Last(t).Cause != audit.CauseInvalid {
			t.Errorf("%s: recorded %+v", request, f.Audit.Last(t))
		}
	}
	got := map[string]uint64{}
	for _, route := range f.server.Traffic() {
		if n := route.FailedItems["decrypt-failed"] + route.Invalid; n > 0 {
			got[strings.TrimPrefix(route.Route, "POST /api/v1/")] = n
		}
	}
	if want := (map[string]uint64{
		"crypto/batch/decrypt": 2, "crypto/batch/rewrap": 2,
		"crypto/verify": 1, "crypto/mac/verify": 1, "crypto/password/verify": 1, "auth/verify": 1,
	}); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	stream := f.encryptStream(zeros(3 * segment))
	a, err := f.rawClient(t, false).Do(f.streamOf(t, "/api/v1/crypto/decrypt", stream[:len(stream)-1]))
	f.Check(err)
	defer a.Body.Close()
	if _, err := io.Copy(io.Discard, a.Body); a.StatusCode != http.StatusOK || err == nil {
		t.Fatalf("truncated stream: %s, %v", a.Status, err)
	}
	counted := slices.ContainsFunc(f.server.Traffic(), func(route server.Traffic) bool { return route.Refused["decrypt-failed"] == 1 })
	if r := f.Audit.Last(t); !counted || r.Result != audit.Denied {
		t.Errorf("truncated stream: counted %v, recorded %+v", counted, r)
	}
}

// TestSignIns checks that sign-ins are counted by method and result, and that device login polling is not counted.
func TestSignIns(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.run(login("alice", userPassword))
	f.run("POST /api/v1/auth/login {")
	attempts := f.exhaustLogins("bob")
	f.mustRun(createDevice)
	for range 3 { // pending, pending, slow-down
		f.run(redeemDevice)
	}
	f.mustRun(createDevice, denyDevice)
	f.run(redeemDevice)
	f.Clock.Advance(time.Minute) // logins are throttled
	f.State.FailWrites(fault.New(fault.LedgerUnavailable, "test", ""))
	f.run(login("alice", userPassword))
	want := []server.SignIns{
		{Way: "password", Good: 1, Denied: 1 + attempts, Failed: 1}, {Way: "invitation"}, {Way: "provider"},
		{Way: "device", Denied: 1}, {Way: "passkey"},
	}
	waitFor(t, "all are counted", func() bool { return slices.Equal(f.server.SignIns(), want) })
}
