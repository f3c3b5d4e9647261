package console

import (
	"strconv"

	"cryptoserve/api/wire"
)

// tokensPage shows the PKCS#11 token of each node: whether it answers, how busy and how quick it is, and what it cannot do.
func tokensPage(v *visit) (*page, error) {
	c, err := v.api.Cluster(v.ctx)
	if err != nil {
		return nil, err
	}
	t := &table{
		Columns: []string{"Node", "State", "Module", "Keys", "Sessions busy", "Half of calls within", "99 of 100 within", "Algorithms it lacks"},
		Empty:   "This node has no cluster port. On its machine 'cryptoserved hsm probe' says how its token is.",
	}
	p := &page{Title: "Tokens", Lead: "The master key and the node's own key are in them. Times are those of the last hour.", Parts: []part{{Table: t}}}
	for i := range c.Members {
		m := &c.Members[i]
		switch {
		case m.Now == nil: // removed
		case m.Token == nil:
			t.Rows = append(t.Rows, []cell{to(m.Name, "nodes", m.ID), state("unreachable")})
		default:
			t.Rows = append(t.Rows, tokenRow(m))
		}
	}
	if c.Tokens != "" {
		p.Parts = append(p.Parts, part{Title: "Who opens the backups", Text: []string{sentence(c.Tokens)}})
	}
	return p, nil
}

func tokenRow(m *wire.ClusterMember) []cell {
	now := state("unreachable")
	if m.Token.Answers {
		now = state("healthy")
	}
	took := func(microseconds int64) cell {
		if microseconds == 0 {
			return text("no calls")
		}
		return text(strconv.FormatFloat(float64(microseconds)/1000, 'f', -1, 64) + " ms")
	}
	return []cell{
		to(m.Name, "nodes", m.ID), now, text(m.Token.Profile), text(m.Token.Keys), text(strconv.Itoa(m.Token.Busy) + " of " + strconv.Itoa(m.Token.Sessions)),
		took(m.Token.MedianUS), took(m.Token.WithinUS), list(m.Token.Lacks, "none"),
	}
}
