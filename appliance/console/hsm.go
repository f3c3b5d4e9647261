package console

import (
	"strconv"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/console/manual"
)

var hsmColumns = []string{
	"Node", "Status", "Profile", "Key support", "Sessions in use", "p50 latency", "p99 latency",
}

// hsmPage shows the availability, load, latency and unsupported algorithms of each node's HSM.
func hsmPage(v *request) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{Columns: hsmColumns}
	p := &page{Title: "HSMs", Lead: "Each node's HSM holds the master key and that node's own key pair. Latencies " +
		"cover the last hour.", Sections: []section{{Table: t, Fold: unsupportedAlgorithms(activeMembers(&c)...)}}}
	for _, m := range activeMembers(&c) {
		if m.Token == nil {
			t.Rows = append(t.Rows, []cell{linkCell(m.Name, "nodes", m.ID), stateCell("unknown")})
			continue
		}
		t.Rows = append(t.Rows, hsmRow(m))
	}
	if c.Tokens != "" {
		p.Sections = append(p.Sections, section{
			Title: "Backup decryption", Text: []string{sentence(c.Tokens)},
			Buttons: []link{{Text: "Read about backups", URL: manual.URL("operate/backups.md")}},
		})
	}
	return p, nil
}

func unsupportedAlgorithms(members ...*wire.ClusterMember) *fold {
	f := &fold{Summary: "Unsupported algorithms"}
	for _, m := range members {
		if m.Token != nil && len(m.Token.Lacks) > 0 {
			f.Lines = append(f.Lines, m.Name+": "+strings.Join(m.Token.Lacks, ", "))
		}
	}
	return f
}

func hsmRow(m *wire.ClusterMember) []cell {
	now := stateCell("unreachable")
	if m.Token.Answers {
		now = stateCell("healthy")
	}
	took := func(microseconds int64) cell {
		if microseconds == 0 {
			return text("no data")
		}
		return text(strconv.FormatFloat(float64(microseconds)/1000, 'f', -1, 64) + " ms")
	}
	return []cell{
		linkCell(m.Name, "nodes", m.ID), now, text(m.Token.Profile), text(m.Token.Keys), text(strconv.Itoa(m.Token.Busy) + " of " + strconv.Itoa(m.Token.Sessions)),
		took(m.Token.MedianUS), took(m.Token.WithinUS),
	}
}
