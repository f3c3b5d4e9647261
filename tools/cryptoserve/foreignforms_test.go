package main

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"cryptoserve/engine/sys/userfile"
)

func TestRawKey(t *testing.T) {
	const key = "\xfb\x00\xfe0123456789abc"
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	for text, encoding := range map[string]keyEncoding{
		"fb00fe30313233343536373839616263\n":                        "hex",
		"\ufeff0xFB00FE30313233343536373839616263\r\n":              "hex",
		"fb\u00a000\u00a0fe30313233343536373839616263\u00a0":        "hex",
		"fb:00:fe:30:31:32:33:34:\n35:36:37:38:39:61:62:63":         "hex",
		"-----BEGIN KEY-----\n" + encoded + "\n-----END KEY-----\n": "pem",
		encoded + "\n": "base64", base64.RawURLEncoding.EncodeToString([]byte(key)): "base64",
	} {
		decoded, _ := encoding.rawKey([]byte(text))
		raw, _ := keyEncoding("raw").rawKey([]byte(text))
		if string(decoded) != key || string(raw) != text {
			t.Errorf("%q with a flag: got %q and %q", text, decoded, raw)
		}

		_, err := keyEncoding("").rawKey([]byte(text))
		if err == nil || !strings.Contains(err.Error(), "--encoding "+string(encoding)) {
			t.Errorf("%q: got %v, want an error that names the encoding", text, err)
		}
	}

	for text, rejected := range map[string]bool{
		key: false, key + "\n": false, "a pass phrase": false, "ein Schlüssel": false, "x\x00" + key: false,
		"a pass phrase\n": true, "ein Schlüssel\r\n": true, "\ufeffa pass phrase": true, " a pass phrase": true,
		"\xff\xfef\x00b\x000\x000\x00": true, "a\x00 \x00b\x00!\x00": true, "# key!\nabc": true,
		`{"kty":"oct","k":"-wD-MDEy"}`: true, "[251, 0, 254]": true, "base64:" + encoded: true,
		"KEY=fb00fe30313233343536373839616263": true, strings.Repeat("0xfb, ", 15) + "0x00": true,
		strings.Repeat("fb", 32) + "\x00": true, "a padded phrase\x00": false, `b'\xfb\x00\xfe0123456789abc'`: true,
		"ein Schl\xfcssel\n": true, "ein Schl\xfcssel": false, "\xe1\xf2a\xc3b\xd4c\xe5defghij\n": false,
	} {
		got, err := keyEncoding("").rawKey([]byte(text))
		if rejected && (err == nil || !strings.Contains(err.Error(), "--encoding raw")) || !rejected && string(got) != text {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}

	_, err := keyEncoding("").rawKey([]byte("123e4567-e89b-42d3-a456-426614174000\n"))
	if err == nil || !strings.Contains(err.Error(), "UUID") || strings.Contains(err.Error(), "base64") {
		t.Errorf("a UUID: got %v, want an error that does not suggest base64", err)
	}

	for _, encoding := range []keyEncoding{"hex", "base64", "pem"} {
		if _, err := encoding.decode([]byte("abc!")); err == nil {
			t.Errorf("%s accepts other text", encoding)
		}
	}
}

func TestSuggestions(t *testing.T) {
	for line, want := range map[string]string{
		"user invite": "'cryptoserve invitation create'", "key export": "'cryptoserve key public' or 'cryptoserve backup create'",
		"backup verify": "'cryptoserve backup rehearse'", "session show": "'cryptoserve session list'",
		"key sign": "'cryptoserve sign'", "kmip list": "'cryptoserve kmip object list'", "key lsit": "list",
		"session add": "", "app restart": "", "secret put": "", "issuer invite": "",
	} {
		cmd, args, _ := new(app).root().Find(strings.Fields(line))
		if got := strings.Join(suggestCommands(cmd, args), " or "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	root := new(app).root()
	for _, intent := range intents {
		for _, path := range append(slices.Clone(intent.commands), intent.group) {
			if cmd, _, _ := root.Find(strings.Fields(path)); commandName(cmd) != path {
				t.Errorf("there is no command %q", path)
			}
		}
		group, _, _ := root.Find(strings.Fields(intent.group))
		for word := range strings.FieldsSeq(intent.words) {
			if subcommand(group, word) != nil {
				t.Errorf("%s %s exists; remove it from intents", intent.group, word)
			}
		}
	}
}

func TestBatchLines(t *testing.T) {
	scan := func(r io.Reader) (lengths []int, _ error) {
		lines := bufio.NewScanner(r)
		lines.Buffer(nil, streamLineBytes)
		lines.Split(splitBatchLines())
		for lines.Scan() {
			lengths = append(lengths, len(lines.Bytes()))
		}
		return lengths, lines.Err()
	}
	if got, err := scan(iotest.OneByteReader(strings.NewReader("abc\r\n\nab\rabcd"))); !slices.Equal(got, []int{3, 0, 2, 4}) {
		t.Errorf("got lines of %v bytes, %v", got, err)
	}
	for start, want := range map[string]error{`{"plaintext":"`: bufio.ErrTooLong, `{"ciphertext":"ENC:AKZ7InYiOjMs`: nil} {
		line := bytes.Repeat([]byte("A"), lineBytes+2)
		copy(line, start)
		if _, _, err := splitBatchLines()(line, false); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", start, err, want)
		}
	}
}

func TestOversizedLegacyRow(t *testing.T) {
	for _, start := range []string{"id,context\n", `[{"id":"`} {
		name := filepath.Join(t.TempDir(), "keys")
		if err := os.WriteFile(name, []byte(start+strings.Repeat("a", 3*legacyRowBytes)), 0o600); err != nil {
			t.Fatal(err)
		}
		err := legacyRows(t.Context(), name, nil)
		if _, ok := errors.AsType[*userfile.Error](err); !ok {
			t.Errorf("%s: got %v, want a size error", start, err)
		}
	}
}
