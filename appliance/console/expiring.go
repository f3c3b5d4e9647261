package console

import (
	"fmt"

	"cryptoserve/api/wire"
)

// expiryBadges maps the state of an expiring item to the style of its badge.
var expiryBadges = map[string]string{"upcoming": "notice", "due": "warn", "expired": "bad"}

// expiringSections lists the credentials and certificates that expire soon, if there are any.
func expiringSections(o *wire.Overview) []section {
	if len(o.Expiring) == 0 {
		return nil
	}

	t := &table{Columns: []string{"Status", "Item", "Expires"}}
	for _, item := range o.Expiring {
		t.Rows = append(t.Rows, []cell{
			{Text: item.State, State: expiryBadges[item.State]}, {Text: item.Name, Note: item.NextStep}, timeCell(item.ExpiresAt),
		})
	}

	s := section{Title: "Expiring credentials and certificates", Table: t}
	if o.ExpiringOmitted > 0 {
		s.Alerts = []alert{{Level: "notice", Lines: []string{fmt.Sprintf("Less urgent items not shown: %d.", o.ExpiringOmitted)}}}
	}
	return []section{s}
}
