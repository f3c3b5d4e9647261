package yamlfile

import (
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"strings"
)

var (
	// number matches a decimal number, whatever its leading zeros, or an integer that states its base.
	number = regexp.MustCompile(`(?i)^[+-]?((\d+\.?\d*|\.\d+)(e[+-]?\d{1,3})?|0x[\da-f]+|0o[0-7]+|0b[01]+)$`)
	// grouped matches a number, or a duration in days or hours, whose period may be a thousands separator.
	grouped = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}\.\d{3}[dh]?$`)
)

// maxNumberLength bounds the cost of conversion. It fits 64 binary digits with separators.
const maxNumberLength = 100

func (d *Document) checkUnambiguous(text string) error {
	if !d.Lenient && grouped.MatchString(text) {
		return fmt.Errorf("%s is ambiguous; write a whole number without a period, such as %s", text, strings.Replace(text, ".", "", 1))
	}
	return nil
}

// setInteger accepts a whole number, also in quotes, with underscores, or in floating-point notation such as 1e3.
func (d *Document) setInteger(n *node, to reflect.Value) error {
	var exact *big.Rat
	if text := strings.ReplaceAll(n.text, "_", ""); len(text) <= maxNumberLength && number.MatchString(text) {
		if err := d.checkUnambiguous(text); err != nil {
			return err
		}
		exact, _ = new(big.Rat).SetString(text) // unlike big.Int, it does not read 030 as octal
	}
	if exact == nil || !exact.IsInt() && !d.Lenient {
		return errors.New("must be a whole number without a unit or separators")
	}
	switch i := new(big.Int).Quo(exact.Num(), exact.Denom()); {
	case to.CanInt() && i.IsInt64() && !to.OverflowInt(i.Int64()):
		to.SetInt(i.Int64())
	case to.CanUint() && i.IsUint64() && !to.OverflowUint(i.Uint64()):
		to.SetUint(i.Uint64())
	default:
		return fmt.Errorf("%s is out of range", n.text)
	}
	return nil
}
