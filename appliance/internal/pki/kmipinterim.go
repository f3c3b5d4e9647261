package pki

import (
	"time"

	"cryptoserve/engine/clock"
)

const kmipInterimLifetime = 28 * 24 * time.Hour

// updateInterim keeps the port usable if its certificates expired during an outage, while their renewal waits for the
// clock to be confirmed. The interim certificates have the same keys and are not stored, so the previous ones are served
// again if the clock turns out to be wrong.
func (k *KMIPCertificates) updateInterim(ca *issuer, endpoint *KMIPEndpoint, now clock.Reading) error {
	at := now.Timestamp()
	pair := k.served.Load()
	if pair == nil || at.Before(pair.leaf().NotAfter) || pair.due(ca.certificate, now) {
		k.interim.Store(nil)
		return nil
	}

	if current := k.interim.Load(); current != nil && at.Before(current.leaf().NotAfter.Add(-time.Hour)) {
		k.interim.Store(current.withChain(ca.certificate))
		return nil
	}

	return k.store.withNumber(ca.certificate, func(number int) error {
		next, err := issueKMIPPair(ca, endpoint, k.api.nodeID, number, pair, now, kmipInterimLifetime)
		if err != nil {
			return err
		}

		k.interim.Store(next.withChain(ca.certificate))
		k.api.log.Warn("KMIP server certificate has expired; serving an interim one until the clock is corrected or confirmed")
		return nil
	})
}
