package testbed

import (
	"strings"

	"cryptoserve/engine/access/impact"
)

func Effects(p *impact.Plan) string {
	var lines []string
	for _, e := range p.Effects {
		lines = append(lines, e.Text)
	}
	return strings.Join(lines, "\n")
}
