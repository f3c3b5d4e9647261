package hsm

import (
	"context"
	"strings"

	"github.com/miekg/pkcs11"
)

// Serial returns the manufacturer, model and serial number of the PKCS#11 token. Nodes that report the same value share
// a token or use clones of one.
func (t *Token) Serial(ctx context.Context) (string, error) {
	const op = "hsm.Serial"
	var info pkcs11.TokenInfo
	err := t.do(ctx, op, func(*session) (err error) {
		info, err = t.module.GetTokenInfo(t.slot)
		return err
	})
	return strings.Join([]string{info.ManufacturerID, info.Model, info.SerialNumber}, "/"), err
}
