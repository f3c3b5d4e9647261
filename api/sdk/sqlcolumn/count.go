package sqlcolumn

import (
	"cmp"
	"context"
	"regexp"
)

// CountVersions counts the column's rows by the ID of their key version. It writes nothing, and sends no request.
// Unencrypted values count as "plaintext", and ciphertexts that name no version as "unknown". NULL is not counted, and
// opts.Progress is not called.
func (c *Column) CountVersions(ctx context.Context, db DB, opts RewrapOptions) (map[string]int, error) {
	counts := map[string]int{}
	err := c.forEachPage(ctx, db, opts, func(page []*storedRow) error {
		for _, row := range page {
			counts[versionOf(row.stored)]++
		}
		return nil
	})
	if err != nil {
		return nil, c.wrap(err)
	}
	return counts, nil
}

// otherCiphertext matches a damaged value, or a ciphertext of Vault, which has at least 28 bytes.
var otherCiphertext = regexp.MustCompile(`^ENC:A..7InYiO|^vault:v[0-9]+:[A-Za-z0-9+/]{38,}={0,2}$`)

func versionOf(stored string) string {
	ciphertext, err := decode(stored)
	if err != nil && !otherCiphertext.MatchString(stored) {
		return "plaintext"
	}
	return cmp.Or(protectionOf(ciphertext).KeyID, "unknown")
}
