package auditing

import (
	"context"
	"net/http"
	"strings"
	"time"

	"cryptoserve/engine/audit/notary"
)

// maxWitnessOutage is how long an external witness may fail before it is reported.
const maxWitnessOutage = 2 * time.Minute

// tracked makes an external witness record since when it has been failing.
func (s *Signer) tracked(w notary.Witness) notary.Witness {
	post := w.Post
	w.Post = func(ctx context.Context, body []byte) (int, []byte, error) {
		status, response, err := post(ctx, body)
		switch {
		case err == nil && status == http.StatusOK:
			s.failingWitnesses.Delete(w.Key)
		case err != nil || status != http.StatusConflict: // a conflict only asks for another proof
			s.failingWitnesses.LoadOrStore(w.Key, time.Now())
		}
		return status, response, err
	}
	return w
}

// UnavailableWitnesses describes each external witness that has been failing for too long.
func (s *Signer) UnavailableWitnesses(now time.Time) (list []string) {
	for _, w := range s.external {
		stored, _ := s.failingWitnesses.Load(w.Key)
		if since, failing := stored.(time.Time); failing && now.Sub(since) > maxWitnessOutage {
			name, _, _ := strings.Cut(w.Key, "+")
			list = append(list, "The witness "+name+" is unreachable or rejects this node's audit checkpoints.")
		}
	}
	return list
}
