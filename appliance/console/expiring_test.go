package console

import (
	"strings"
	"testing"

	"cryptoserve/api/wire"
)

func TestExpiringSection(t *testing.T) {
	if got := expiringSections(&wire.Overview{}); got != nil {
		t.Errorf("got %+v, want no section for an empty list", got)
	}

	item := wire.ExpiringItem{Name: "token_1", ExpiresAt: "2030-01-02T00:00:00Z", State: "due"}
	s := expiringSections(&wire.Overview{Expiring: []wire.ExpiringItem{item}, ExpiringOmitted: 4})[0]
	if row := s.Table.Rows[0]; row[1].Text != item.Name || !strings.Contains(row[2].Text, "2030") {
		t.Errorf("got %+v, want the name and the date", row)
	}
	if len(s.Alerts) != 1 {
		t.Errorf("got %+v, want a note about the omitted items", s.Alerts)
	}
}
