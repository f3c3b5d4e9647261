package pki

import (
	"crypto/rand"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/record/entity"
)

const caYear = 365 * 24 * time.Hour

// startAfter loads the CA as a node does that starts with its clock shifted, and runs one periodic renewal.
func startAfter(t *testing.T, m *Manager, shift time.Duration) {
	t.Helper()
	shiftClock(t, shift)
	if err := m.LoadCA(); err != nil {
		t.Fatal(err)
	}
	if err := renewAsLeader(m); err != nil {
		t.Fatal(err)
	}
}

func TestNewCALastsTwentyYears(t *testing.T) {
	m := newTestManager(t)
	first := m.CACertificate()
	if first.NotAfter.Before(time.Now().AddDate(20, 0, -1)) {
		t.Errorf("the CA expires at %v", first.NotAfter)
	}

	shiftClock(t, caYear)
	err := m.RenewCA(func() bool { return true }, func() [][]byte {
		t.Error("the node polls its peers although no renewal is near")
		return nil
	})
	if err != nil || m.CACertificate() != first {
		t.Errorf("the CA was renewed after a year: %v", err)
	}
}

func TestTenYearCAKeepsItsSchedule(t *testing.T) {
	m := newTestManager(t)
	ca := m.clusterCA.Load()
	template := *ca.certificate
	template.NotAfter = time.Now().Add(10 * caYear)
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, ca.signer.Public(), ca.signer)
	if err != nil {
		t.Fatal(err)
	}
	m.identity.CACertificate = der

	for _, c := range []struct{ age, expiry time.Duration }{
		{7 * caYear, 10 * caYear},
		{8*caYear + time.Hour, 18 * caYear},
		{16*caYear + 2*time.Hour, 26 * caYear},
	} {
		startAfter(t, m, c.age)
		if got := time.Until(m.CACertificate().NotAfter).Round(24 * time.Hour); got != c.expiry {
			t.Errorf("after %v, the CA lasts %v; want %v", c.age, got, c.expiry)
		}
	}
}

// TestRenewalFindingIsStable checks that one acceptance covers the finding at any time and on any node.
func TestRenewalFindingIsStable(t *testing.T) {
	m := newTestManager(t)
	first := m.CACertificate()
	m.record = func() *entity.Cluster { return &entity.Cluster{CACertificate: first.Raw} }

	startAfter(t, m, -15*caYear)
	if got := m.RenewalFinding(first.NotAfter); got != nil {
		t.Fatalf("a slow clock counts as a renewal: %v", got)
	}

	startAfter(t, m, 19*caYear)
	want := m.RenewalFinding(host.Now())
	if want == nil {
		t.Fatal("the renewal is not reported")
	}
	expiry := first.NotAfter.Format(time.RFC3339)
	renewal := m.CACertificate().NotAfter.Add(-10 * caYear).Format(time.RFC3339)
	if !strings.Contains(want.Detail, expiry) || !strings.Contains(want.NextStep, "issued before "+renewal) {
		t.Errorf("the finding lacks the expiry %s or the renewal %s: %v", expiry, renewal, want)
	}

	check := func(when string) {
		t.Helper()
		if got := m.RenewalFinding(first.NotAfter.Add(caYear)); got == nil || got.Detail != want.Detail {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	check("after the expiry")

	startAfter(t, m, -16*caYear)
	check("after a start with a slow clock")

	m.previous.Store(nil)
	check("on a node that joined later")

	startAfter(t, m, 40*caYear)
	check("after a start with a fast clock")
}

// TestSecondRenewalAdoptsEarlierCertificate covers a certificate that another node issued when it joined, years ago.
func TestSecondRenewalAdoptsEarlierCertificate(t *testing.T) {
	m := newTestManager(t)
	startAfter(t, m, 19*caYear)
	first := m.RenewalFinding(host.Now())
	due := m.CACertificate().NotAfter.Add(-caOverlap)
	joined, err := m.clusterCA.Load().renew(due.Add(-3 * caYear))
	if err != nil {
		t.Fatal(err)
	}

	shiftClock(t, 27*caYear+time.Hour)
	err = m.RenewCA(func() bool { return true }, func() [][]byte { return [][]byte{joined.Raw} })
	if err != nil {
		t.Fatal(err)
	}

	second := m.RenewalFinding(host.Now())
	if first == nil || second == nil || second.Detail <= first.Detail {
		t.Fatalf("%v must sort after %v", second, first)
	}
	if want := "issued before " + due.Add(caSettleTime).Format(time.RFC3339); !strings.Contains(second.NextStep, want) {
		t.Errorf("got %q, want %q", second.NextStep, want)
	}
}
