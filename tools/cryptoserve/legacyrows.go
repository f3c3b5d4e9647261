package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"encoding/json/jsontext"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

// legacyRow is a row from one of upstream CryptoServe's two key tables: a data key version or a hybrid key pair.
type legacyRow struct {
	keyID, context string
	version        *wire.LegacyVersion
	pair           *wire.LegacyPair
}

// legacyRows calls visit for each row of a file, using constant memory. The file is CSV with a header row, or JSON: an
// array of rows, a sequence of rows, or an object that contains arrays of rows.
func legacyRows(ctx context.Context, name string, visit func(legacyRow) error) error {
	file, err := userfile.Open(ctx, name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // read-only
	rows := &rowReader{visit: visit, text: userfile.Reader(file)}
	in := bufio.NewReader(rows)
	switch first, err := peekNonSpace(in); {
	case errors.Is(err, io.EOF):
		return errors.New("file is empty")
	case err != nil:
		return err
	case first == '{' || first == '[':
		return rows.json(ctx, in)
	default:
		return rows.csv(ctx, in)
	}
}

// peekNonSpace skips white space and returns the next byte without consuming it.
func peekNonSpace(in *bufio.Reader) (byte, error) {
	for {
		b, err := in.ReadByte()
		if err != nil {
			return 0, err
		}
		if !strings.ContainsRune(" \t\r\n", rune(b)) {
			return b, in.UnreadByte()
		}
	}
}

// rowReader counts rows so that errors can include the row number.
type rowReader struct {
	visit func(legacyRow) error
	count int
	text  io.Reader
	read  int // bytes since the last row
}

// legacyRowBytes limits a row, which the CSV and JSON decoders would buffer at any size. It is far above any request.
const legacyRowBytes = 4 << 20

func (r *rowReader) Read(p []byte) (int, error) {
	if r.read > legacyRowBytes {
		return 0, fmt.Errorf("row %d: %w", r.count+1, userfile.TooLarge(legacyRowBytes))
	}
	n, err := r.text.Read(p)
	r.read += n
	return n, err
}

func (r *rowReader) row(ctx context.Context, values map[string]string) error {
	r.count++
	r.read = 0
	if err := ctx.Err(); err != nil {
		return context.Cause(ctx)
	}
	row, err := parseLegacyRow(values)
	if err != nil {
		return fmt.Errorf("row %d: %w", r.count, err)
	}
	if row == (legacyRow{}) {
		return nil
	}
	return r.visit(row)
}

func (r *rowReader) csv(ctx context.Context, in *bufio.Reader) error {
	for values, err := range csvRows(in) {
		if err != nil {
			return err
		}

		_, hasID := values["id"]
		_, hasKeyID := values["key_id"]
		if !hasID && !hasKeyID {
			return errors.New("the first line must name the columns, including id; remove any lines above the header")
		}

		if err := r.row(ctx, values); err != nil {
			return err
		}
	}
	return nil
}

// json reads rows from JSON input. Every object that has at least one scalar field counts as a row, at any depth.
func (r *rowReader) json(ctx context.Context, in io.Reader) error {
	decoder := jsontext.NewDecoder(in, jsontext.AllowDuplicateNames(true))
	var column string
	var open []map[string]string // stack of unclosed objects
	for {
		token, err := decoder.ReadToken()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		depth := decoder.StackDepth()
		around, length := decoder.StackIndex(depth)
		switch kind := token.Kind(); {
		case kind == '{':
			if outer, _ := decoder.StackIndex(depth - 1); outer == '{' {
				return fmt.Errorf("row %d: column %s must be a string", r.count+1, column)
			}
			open = append(open, map[string]string{})
		case kind == '}':
			values := open[len(open)-1]
			open = open[:len(open)-1]
			if len(values) > 0 {
				if err := r.row(ctx, values); err != nil {
					return err
				}
			}
		case kind == '[', kind == ']', kind == 'n':
		case around != '{':
			return fmt.Errorf("expected an object after row %d", r.count)
		case length%2 == 1: // names and values alternate
			column = token.String()
		default:
			open[len(open)-1][strings.ToLower(column)] = token.String()
		}
	}
}

// parseLegacyRow parses a row exported from upstream CryptoServe. It accepts the column names of both upstream's
// database and its API, and ignores other columns. It returns a zero row for a signing key, which is skipped because it
// never encrypted anything.
func parseLegacyRow(values map[string]string) (legacyRow, error) {
	column := func(names ...string) string {
		for _, name := range names {
			if value := values[name]; value != "" {
				return value
			}
		}
		return ""
	}
	keyID, contextName := column("id", "key_id"), column("context")
	switch {
	case keyID == "":
		return legacyRow{}, errors.New("missing column id")
	case contextName == "":
		return legacyRow{}, errors.New("missing column context")
	}
	private := column("encrypted_private_key")
	if private == "" {
		number, err := strconv.ParseUint(column("version"), 10, 32)
		if err != nil || number == 0 {
			return legacyRow{}, errors.New("column 'version' must be a positive integer")
		}
		tenant := column("tenant_id", "tenant")
		if tenant == "" {
			return legacyRow{}, errors.New("missing column tenant_id")
		}
		return legacyRow{
			keyID: keyID, context: contextName,
			version: &wire.LegacyVersion{KeyID: keyID, Context: contextName, Tenant: tenant, Version: uint32(number)},
		}, nil
	}
	if strings.Contains(strings.ToLower(column("key_type")), "sig") {
		return legacyRow{}, nil
	}
	pair := wire.LegacyPair{KeyID: keyID, Context: contextName, Algorithm: column("algorithm"), WrapInfo: column("wrap_info")}
	var err error
	if pair.EncryptedPrivateKey, err = databaseBytes(private); err != nil {
		return legacyRow{}, fmt.Errorf("column encrypted_private_key %w", err)
	}
	if pair.Nonce, err = databaseBytes(column("private_key_nonce", "nonce")); err != nil {
		return legacyRow{}, fmt.Errorf("column private_key_nonce %w", err)
	}
	if pair.Algorithm == "" {
		return legacyRow{}, errors.New("missing column algorithm")
	}
	return legacyRow{keyID: keyID, context: contextName, pair: &pair}, nil
}

// databaseBytes decodes a binary column exported as base64 or as hex, including the PostgreSQL (\x12ab) and SQL
// (X'12AB') notations.
func databaseBytes(text string) ([]byte, error) {
	digits := text
	for _, prefix := range []string{`\x`, "0x", "X'", "x'"} {
		digits = strings.TrimPrefix(digits, prefix)
	}
	if decoded, err := hex.DecodeString(strings.TrimSuffix(digits, "'")); err == nil && len(decoded) > 0 {
		return decoded, nil
	}
	if decoded, err := userfile.Base64([]byte(text)); err == nil {
		return decoded, nil
	}
	return nil, errors.New("is neither hex nor base64")
}
