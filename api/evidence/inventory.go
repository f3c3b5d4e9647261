package evidence

import (
	"bytes"
	"context"
	"iter"
	"strconv"
	"time"

	"cryptoserve/api/cbom"
	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const cbomName = "cbom.json"

// inventorySource is the optional part of Records that lists the cryptographic inventory.
type inventorySource interface {
	AllInventory(ctx context.Context, p *client.Page) iter.Seq2[wire.InventoryKey, error]
}

var _ inventorySource = (*client.Client)(nil)

// writeCryptoInventory writes the cryptographic inventory as a table and as a CBOM. It writes neither if the source
// has no inventory.
func (p *packer) writeCryptoInventory(ctx context.Context) error {
	source, ok := p.Records.(inventorySource)
	if !ok {
		return nil
	}
	var list []wire.InventoryKey
	listErr := forEach(source.AllInventory(ctx, nil), func(k *wire.InventoryKey) error {
		list = append(list, *k)
		return nil
	})
	err := p.writeInventory(
		packTable{Name: "inventory", Title: "Cryptographic inventory", What: "algorithms, FIPS status and last use; also as a CycloneDX CBOM"},
		[]string{
			"id", "kind", "name", "context", "version", "count", "state", "algorithm", "protection", "origin", "fips_approved", "runs_in",
			"validated_module", "quantum_safe", "created_at", "usage", "last_used_at", "ciphertext_format", "key_commitment",
		},
		func(write func(...string) error) error {
			for i := range list {
				k := &list[i]
				if err := write(k.ID, k.Kind, k.Name, k.Context, strconv.FormatUint(uint64(k.Version), 10), strconv.Itoa(max(1, k.Count)),
					k.State, k.Algorithm, k.Protection, k.Origin, k.ApprovedAlgorithm, k.RunsIn, yesNo(k.ValidatedModule), k.QuantumSafe,
					k.CreatedAt, k.Usage, k.LastUsedAt, k.CiphertextFormat, k.KeyCommitment); err != nil {
					return err
				}
			}
			return listErr
		})
	if err != nil || listErr != nil {
		return err
	}
	var document bytes.Buffer
	if err := cbom.Write(&document, list, time.Now()); err != nil {
		return err
	}
	table := &p.tables[len(p.tables)-1]
	table.Files = append(table.Files, cbomName)
	return p.dir.write(cbomName, document.Bytes())
}
