package bench

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"cryptoserve/api/wire"
)

const (
	fullBatch    = 1000
	sizePolicies = 15

	// The contexts of the sharing group. Their names have equal lengths, because a ciphertext contains the name.
	oneStaticContext = "one-rule"
	manySizesContext = "15-rules"
)

// sharingRow is a batch request, and the name of the row that it is compared with.
type sharingRow struct {
	row

	base string
}

// sharing measures the node's CPU time for batches whose items can share keys and policy results, and for batches whose
// items cannot. Each row reports its cost relative to an encryption of the same plaintexts under one static policy.
func (s *bench) sharing(b *testing.B) {
	own := s.sharingRows(b)

	var other []*sharingRow
	if s.options.beside != "" {
		other = s.besideBuild().sharingRows(b)
	}

	var turns []*row
	for i, r := range own {
		turns = append(turns, &r.row)
		if other != nil {
			turns = append(turns, &other[i].row)
		}
	}
	s.take(b, s.rounds, s.slice/8, turns...)

	for i, r := range own {
		m := r.results(own)
		if other != nil {
			beside := other[i].results(other)
			m["cpu-of-beside"] = m["cpu-us/op"] / beside["cpu-us/op"]
			m["beside-cpu-of-encrypt"] = beside["cpu-of-encrypt"]
		}
		show(b, r.name, m)
	}
}

func (r *sharingRow) results(all []*sharingRow) metrics {
	base := all[slices.IndexFunc(all, func(other *sharingRow) bool { return other.name == r.base })]

	cpu := cpuPerOperation(r.slices)
	return metrics{"cpu-us/op": cpu, "cpu-of-encrypt": cpu / cpuPerOperation(base.slices)}
}

// sharingRows starts a node, and returns its rows.
func (s *bench) sharingRows(b *testing.B) (rows []*sharingRow) {
	n := s.newNode(b).start(b)
	app := n.withSharingContexts(b)

	add := func(input, operation string, l *load) {
		connected := keepConnected(b, l, 1)
		connected.cpu = func() (time.Duration, error) { return n.totalCPU(b), nil }
		rows = append(rows, &sharingRow{row{name: input + "/" + operation, load: connected, connections: 1}, input + "/encrypt"})
	}

	equalSize := func(int) int { return goalSize }
	for _, input := range []struct {
		name    string
		items   int
		size    func(item int) int
		ownKeys bool // each ciphertext comes from its own request
	}{
		{name: "equal", items: fullBatch, size: equalSize},
		{name: "own-keys", items: fullBatch, size: equalSize, ownKeys: true},
		{name: "50-sizes", items: fullBatch, size: func(item int) int { return 8 + item*37%50 }},
		{name: "1000-sizes", items: fullBatch, size: func(item int) int { return 1 + item }},
		{name: "2-items", items: 2, size: equalSize},
	} {
		var plaintexts []object
		for i := range input.items {
			plaintexts = append(plaintexts, object{"plaintext": plaintext(input.size(i))})
		}
		ciphertexts := app.ciphertextItems(b, plaintexts, input.ownKeys)

		add(input.name, "encrypt", nativeBatch(b, app, "encrypt", oneStaticContext, plaintexts))
		add(input.name, "decrypt", nativeBatch(b, app, "decrypt", oneStaticContext, ciphertexts))
		add(input.name, "rewrap", nativeBatch(b, app, "rewrap", oneStaticContext, ciphertexts))
		if !input.ownKeys {
			add(input.name, "size-policies", nativeBatch(b, app, "encrypt", manySizesContext, plaintexts))
		}
	}

	for _, key := range []struct {
		name     string
		contexts int // distinct derivation contexts; 0 if the key is not derived
	}{{"transit", 0}, {"transit-derived", 1}, {"transit-own-keys", fullBatch}} {
		fatalIf(b, n.call(n.token, keyCreation.path+key.name, object{"derived": key.contexts > 0}, nil))
		items := transitItems(key.contexts, func(int) object { return object{"plaintext": plaintext(goalSize)} })

		encrypt := transitBatch(b, n.server, "encrypt", key.name, items)
		results := sendOnce[transitBatchResponse](b, encrypt).Data.Results
		items = transitItems(key.contexts, func(i int) object { return object{"ciphertext": results[i].Ciphertext} })

		add(key.name, "encrypt", encrypt)
		add(key.name, "decrypt", transitBatch(b, n.server, "decrypt", key.name, items))
		add(key.name, "rewrap", transitBatch(b, n.server, "rewrap", key.name, items))
	}
	return rows
}

// withSharingContexts creates the group's contexts and policies, and returns the node as an application that may use them.
func (n *scaleNode) withSharingContexts(b *testing.B) *server {
	var grants []object
	for _, name := range []string{oneStaticContext, manySizesContext} {
		fatalIf(b, n.call(n.owner, "/api/v1/contexts", object{"name": name, "algorithm": "AES-256-GCM"}, nil))
		grants = append(grants, object{"context": name, "encrypt": true, "decrypt": true})
	}

	n.addPolicy(b, "strength", staticRule, oneStaticContext)
	for i := range sizePolicies {
		n.addPolicy(b, fmt.Sprintf("size-%d", i), fmt.Sprintf("data.size <= %d", 1<<20+i), manySizesContext)
	}

	var app wire.IssuedApplication
	fatalIf(b, n.call(n.owner, "/api/v1/applications", object{"name": "sharing", "grants": grants}, &app))
	n.createBackup(b)
	return n.withToken(app.AccessToken)
}

// ciphertextItems encrypts the items in one batch or, if ownKeys is set, each in its own.
func (s *server) ciphertextItems(b *testing.B, plaintexts []object, ownKeys bool) (items []object) {
	perRequest := len(plaintexts)
	if ownKeys {
		perRequest = 1
	}

	for part := range slices.Chunk(plaintexts, perRequest) {
		response := sendOnce[wire.BatchEncryptResponse](b, nativeBatch(b, s, "encrypt", oneStaticContext, part))
		for _, result := range response.Results {
			items = append(items, object{"ciphertext": result.Ciphertext})
		}
	}
	return items
}

func nativeBatch(b *testing.B, s *server, operation, context string, items []object) *load {
	body := object{"context": context, "items": items}
	return newLoad(b, s, "/api/v1/crypto/batch/"+operation, body, func(r struct{ Succeeded int }) error {
		return checkSucceeded(r.Succeeded, len(items))
	})
}

type transitBatchResponse struct {
	Data struct {
		Results []struct{ Ciphertext, Plaintext string } `json:"batch_results"`
	}
}

func transitBatch(b *testing.B, s *server, operation, key string, items []object) *load {
	return newLoad(b, s, "/v1/transit/"+operation+"/"+key, object{"batch_input": items}, func(r transitBatchResponse) error {
		succeeded := 0
		for _, result := range r.Data.Results {
			if result.Ciphertext != "" || result.Plaintext != "" {
				succeeded++
			}
		}
		return checkSucceeded(succeeded, len(items))
	})
}

// transitItems returns a full batch whose items cycle through the given number of derivation contexts.
func transitItems(contexts int, item func(i int) object) []object {
	items := make([]object, fullBatch)
	for i := range items {
		items[i] = item(i)
		if contexts > 0 {
			items[i]["context"] = fmt.Appendf(nil, "row-%04d", i%contexts)
		}
	}
	return items
}

func checkSucceeded(succeeded, items int) error {
	if succeeded != items {
		return fmt.Errorf("only %d of %d batch items succeeded", succeeded, items)
	}
	return nil
}
