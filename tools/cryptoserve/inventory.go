package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/cbom"
	"cryptoserve/api/wire"
)

func (a *app) inventoryCommand() *cobra.Command {
	var asCBOM bool
	cmd := &cobra.Command{
		Use: "inventory", Short: "List keys with their algorithms, FIPS status and last use",
		Long: `List every key version of the tenant that is not destroyed. Operators and auditors also see
the appliance's own keys; the operator role alone sees only those. The columns include:

  APPROVED   FIPS 140-3 approval of the algorithm
  VALIDATED  whether the key is used entirely in the validated Go module on this node;
             the appliance cannot tell whether an HSM is validated
  LAST USE   "none recorded" does not prove that a key is unused: nodes report uses once a
             minute, and never see the uses of an exported public key or a client-side key`,
		Example: `  cryptoserve inventory
  cryptoserve inventory --cbom > cbom.json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := a.client()
			if err != nil {
				return err
			}
			list := []wire.InventoryKey{}
			for k, err := range withIdleTimeout(cmd.Context(), a, func(ctx context.Context) iter.Seq2[wire.InventoryKey, error] {
				return c.AllInventory(ctx, nil)
			}) {
				if err != nil {
					return err
				}
				list = append(list, k)
			}
			if asCBOM {
				a.output = outputTable // a CBOM is JSON either way
				return a.show(&streamSink{out: a.stdout}, nil, func(w io.Writer) error { return cbom.Write(w, list, time.Now()) })
			}
			return a.print(list, inventoryView(list))
		},
	}
	cmd.Flags().BoolVar(&asCBOM, "cbom", false, "write a CycloneDX 1.6 cryptography bill of materials")
	return cmd
}

func inventoryView(list []wire.InventoryKey) table {
	view := table{{"KIND", "NAME", "VERSION", "STATE", "ALGORITHM", "PROTECTION", "ORIGIN", "APPROVED", "VALIDATED", "QUANTUM-SAFE", "LAST USE", "USE"}}
	for i := range list {
		k := &list[i]
		name, version := k.Name, "-"
		if k.Count > 0 && k.Context == "" {
			name = fmt.Sprintf("%s (%d)", k.Name, k.Count)
		} else if k.Count > 0 {
			name = fmt.Sprintf("%s (%d in %s)", k.Name, k.Count, k.Context)
		}
		if k.Version > 0 {
			version = fmt.Sprint(k.Version)
		}
		use := "-"
		if k.Usability != nil {
			use = k.Usability.Summary()
		}
		algorithm := cmp.Or(k.Algorithm, "per ciphertext")
		if k.KeyCommitment == "no" {
			algorithm += " (" + k.CiphertextFormat + " format, no key commitment)"
		}
		view = append(view, []any{
			k.Kind, name, version, k.State, algorithm, k.Protection, k.Origin, k.ApprovedAlgorithm,
			k.ValidatedModule, k.QuantumSafe, cmp.Or(k.LastUsedAt, strings.ReplaceAll(k.Usage, "-", " ")), use,
		})
	}
	return view
}
