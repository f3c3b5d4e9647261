package main

import (
	"context"
	"net/http"
	"slices"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func TestRegisterExplicitlyWithEarlierNode(t *testing.T) {
	t.Parallel()
	var sent []bool
	send := func(_ context.Context, req wire.RegisterRequest) (resp wire.RegisterResponse, err error) {
		if sent = append(sent, req.Explicit); req.Explicit {
			err = &client.Error{Status: http.StatusBadRequest, Fields: []wire.ProblemField{{Field: "explicit"}}}
		}
		return resp, err
	}
	if _, err := registerExplicitly(t.Context(), send, wire.RegisterRequest{}); err != nil || !slices.Equal(sent, []bool{true, false}) {
		t.Errorf("sent %v and got error %v", sent, err)
	}
}
