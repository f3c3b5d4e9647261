package pki

import (
	"crypto/x509"
	"testing"
	"time"

	"cryptoserve/engine/record/entity"
)

// stretchCA makes the CA valid at any time, as LoadCA does for a wrong clock.
func (f *kmipFixture) stretchCA() {
	ca := f.server.currentIssuer().certificate
	ca.NotBefore = ca.NotBefore.AddDate(-20, 0, 0)
	ca.NotAfter = ca.NotAfter.AddDate(50, 0, 0)
}

func TestInvariant21WrongClockKeepsTheKMIPCertificate(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, c := range map[string]struct{ wall, reference time.Duration }{
		"far behind":             {wall: -17 * year},
		"behind, after downtime": {wall: -17 * year, reference: -year},
		"ahead":                  {wall: year},
		"far ahead":              {wall: 33 * year},
	} {
		runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
			f.stretchCA()
			f.nodes = []*entity.Member{{ID: "node_2", Status: entity.MemberRemoved, RemovedAt: time.Now().UnixMilli()}}
			f.wallError, f.referenceError = c.wall, c.reference
			if !f.restart().Equal(first) {
				t.Errorf("%s: the certificate was replaced", name)
			}
			if len(f.crl.Load().removed) != 1 {
				t.Errorf("%s: the CRL omits the removed node", name)
			}

			f.endpoint.Port = "5697"
			reissued := f.restart()
			f.wallError, f.referenceError = 0, 0
			if reissued.Equal(first) || !f.restart().Equal(reissued) {
				t.Errorf("%s: want a new certificate for the new port, which survives the correction", name)
			}
		})
	}
}

func TestPostdatedKMIPCertificateKeepsItsKey(t *testing.T) {
	runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
		f.stretchCA()
		f.wallError, f.referenceError = -3*caBackdate, -3*caBackdate // set back and confirmed

		next := f.restart()
		if next.NotBefore.After(f.clock().Wall) || !sameKey(first, next) {
			t.Errorf("got a certificate from %v, want a valid one for the same key", next.NotBefore)
		}
	})
}

func TestKMIPServesAfterItsCertificateExpiredInAnOutage(t *testing.T) {
	const outage = 425 * 24 * time.Hour
	runKMIP(t, func(t *testing.T, f *kmipFixture, first *x509.Certificate) {
		f.stretchCA()
		f.referenceError = kmipLifetime - outage/2
		f.wallError = f.referenceError + outage

		interim := f.restart()
		if interim.NotAfter.Before(f.clock().Wall) || !sameKey(first, interim) {
			t.Errorf("got a certificate until %v, want a valid one for the same key", interim.NotAfter)
		}
		if !f.after(time.Minute).Equal(interim) {
			t.Error("the interim certificate was issued again")
		}

		f.wallError = f.referenceError
		if !f.after(time.Minute).Equal(first) || !f.restart().Equal(first) {
			t.Error("correcting the clock did not bring back the pinned certificate")
		}

		f.wallError += outage
		f.restart()
		f.referenceError = f.wallError
		if sameKey(first, f.after(time.Minute)) {
			t.Error("confirming the clock did not renew the key")
		}
	})
}
