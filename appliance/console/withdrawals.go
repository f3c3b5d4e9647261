package console

import (
	"errors"
	"net/http"

	"cryptoserve/api/client"
)

// confirmingWithdrawal wraps the handler of a form that can withdraw access. A repeated submission may end after a read
// that finds the change already made. It then waits for all nodes, as the API does before it responds to a write.
func confirmingWithdrawal(h handler) handler {
	return func(v *request) (*page, error) {
		p, outcome := h(v)

		missing := errors.Is(outcome, errNotFound) || errors.Is(outcome, client.ErrNotFound)
		failed := outcome != nil && !missing
		if failed || v.sentWrite.Load() || !v.permission.Withdraws() {
			return p, outcome
		}

		if err := v.api.AwaitRevocations(v.ctx); err != nil {
			return nil, err
		}
		return p, outcome
	}
}

func isWrite(r *http.Request) bool {
	return r.Method != http.MethodGet && r.URL.Path != "/api/v1/plan" && r.URL.Path != submissionsPath
}
