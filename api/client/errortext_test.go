package client

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestErrorStatesAFieldProblemOnce(t *testing.T) {
	for _, detail := range []string{"private_key is damaged", "invalid request field"} {
		var e Error
		e.Detail = detail
		if err := json.Unmarshal([]byte(`[{"field":"private_key","detail":"is damaged"}]`), &e.Fields); err != nil {
			t.Fatal(err)
		}

		if strings.Count(e.Error(), "is damaged") != 1 {
			t.Errorf("got %q, want the problem once", e.Error())
		}
	}
}
