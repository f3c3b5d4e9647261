package transitbackup_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf16"

	"cryptoserve/engine/format/transitbackup"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/tools/dev/testkeys"
)

type object = map[string]any

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

var created = time.Date(2024, 5, 6, 7, 8, 9, 10, time.UTC)

func fill(b byte, n int) []byte { return bytes.Repeat([]byte{b}, n) }

// secretEntry returns a version whose key consists of the byte n.
func secretEntry(n byte, size int) object {
	return object{"key": fill(n, size), "hmac_key": fill(100+n, 32), "time": created, "creation_time": created.Unix()}
}

// backup returns the JSON of a key with the given settings. Its versions start at min_available_version.
func backup(settings object, entries ...object) []byte {
	policy := object{"name": "orders", "type": 0, "min_decryption_version": 1, "min_available_version": 0, "future": true}
	maps.Copy(policy, settings)
	first := policy["min_available_version"].(int)
	if first == 0 {
		entries = append([]object{{"key": nil, "time": time.Time{}}}, entries...)
	}
	current := object{}
	for i, e := range entries {
		if first+i >= policy["min_decryption_version"].(int) {
			current[strconv.Itoa(first+i)] = e
		}
	}
	for name, value := range (object{"keys": current, "latest_version": first + len(entries) - 1}) {
		if _, set := policy[name]; !set {
			policy[name] = value
		}
	}
	return []byte(`{"policy":` + string(must(json.Marshal(policy))) + `,"archived_keys":{"keys":` +
		string(must(json.Marshal(entries))) + `}}`)
}

func encode(text []byte) string { return base64.StdEncoding.EncodeToString(text) }

var rsaKey = sync.OnceValue(func() *rsa.PrivateKey { return testkeys.RSA(2048, 0) })

func rsaEntry(edit object) object {
	k := rsaKey()
	fields := object{"N": k.N, "E": k.E, "D": k.D, "Primes": k.Primes}
	maps.Copy(fields, edit)
	return object{"rsa_key": fields, "hmac_key": fill(1, 32)}
}

// ecKey returns a key whose scalar is short, so that its encoding needs leading zeros.
func ecKey(curve elliptic.Curve) (*ecdsa.PrivateKey, object) {
	d, size := new(big.Int).SetBytes(fill(7, 30)), (curve.Params().BitSize+7)/8
	key := must(ecdsa.ParseRawPrivateKey(curve, d.FillBytes(make([]byte, size))))
	point := must(key.PublicKey.Bytes())[1:]
	return key, object{"ec_d": d, "ec_x": new(big.Int).SetBytes(point[:size]), "ec_y": new(big.Int).SetBytes(point[size:])}
}

func with(e object, name string, value any) object {
	e[name] = value
	return e
}

func TestKeyTypes(t *testing.T) {
	pkcs8 := func(key any) []byte { return must(x509.MarshalPKCS8PrivateKey(key)) }
	p256, p256Entry := ecKey(elliptic.P256())
	p384, p384Entry := ecKey(elliptic.P384())
	p521, p521Entry := ecKey(elliptic.P521())
	ed := ed25519.NewKeyFromSeed(fill(3, 32))
	for _, tt := range []struct {
		want     string
		settings object
		entry    object
		key      []byte
	}{
		{"aes256-gcm96", object{"type": 0}, secretEntry(1, 32), fill(1, 32)},
		{"aes128-gcm96", object{"type": 8}, secretEntry(1, 16), fill(1, 16)},
		{"chacha20-poly1305", object{"type": 5}, secretEntry(1, 32), fill(1, 32)},
		{"hmac", object{"type": 11, "key_size": 32}, secretEntry(1, 512), fill(1, 512)},
		{"hmac", object{"type": 10, "key_size": 33, "soft_deleted": false}, secretEntry(1, 33), fill(1, 33)}, // OpenBao
		{"ecdsa-p256", object{"type": 1}, p256Entry, pkcs8(p256)},
		{"ecdsa-p384", object{"type": 6}, p384Entry, pkcs8(p384)},
		{"ecdsa-p521", object{"type": 7}, p521Entry, pkcs8(p521)},
		{"ed25519", object{"type": 2}, object{"key": []byte(ed)}, pkcs8(ed)},
		{"rsa-2048", object{"type": 3}, rsaEntry(nil), pkcs8(rsaKey())},
	} {
		k, err := transitbackup.Parse([]byte(encode(backup(tt.settings, with(tt.entry, "hmac_key", fill(9, 32))))))
		if err != nil {
			t.Errorf("%s: %v", tt.want, err)
			continue
		}
		v := k.Versions[0]
		if k.Type != tt.want || !bytes.Equal(v.Key, tt.key) || bytes.Equal(v.HMACKey, fill(9, 32)) == (tt.want == "hmac") {
			t.Errorf("%s: got type %s, or the wrong material", tt.want, k.Type)
		}
		if k.Zeroize(); len(bytes.Trim(append(v.Key, v.HMACKey...), "\x00")) != 0 {
			t.Errorf("%s: Zeroize left key material", tt.want)
		}
	}
}

func TestTrimmedAndArchivedVersions(t *testing.T) {
	old := object{"key": fill(3, 32), "creation_time": 1500000000, "convergent_version": 3} // no HMAC key, no "time"
	got := must(transitbackup.Parse(backup(object{
		"min_available_version": 3, "min_decryption_version": 4, "min_encryption_version": 4, "derived": true, "kdf": 1,
		"convergent_encryption": true, "convergent_version": -1, "deletion_allowed": true, "auto_rotate_period": time.Hour,
	}, old, with(secretEntry(4, 32), "convergent_version", 3))))
	want := &transitbackup.Key{
		Name: "orders", Type: "aes256-gcm96", Derived: true, Convergent: true, DeletionAllowed: true,
		MinDecryptionVersion: 4, MinEncryptionVersion: 4, AutoRotatePeriod: time.Hour,
		Versions: []transitbackup.Version{
			{Number: 3, CreatedAt: time.Unix(1500000000, 0), Key: fill(3, 32)},
			{Number: 4, CreatedAt: created, Key: fill(4, 32), HMACKey: fill(104, 32)},
		},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}

	// Version 1 is only in the archive, and the policy's entry for version 2 is more recent than the archive's.
	got = must(transitbackup.Parse(backup(object{"keys": object{"2": secretEntry(9, 32)}}, secretEntry(1, 32), secretEntry(2, 32))))
	if v := got.Versions; len(v) != 2 || v[0].Number != 1 || v[0].Key[0] != 1 || v[1].Key[0] != 9 {
		t.Errorf("got versions %+v", v)
	}
}

func utf16LE(text string) string {
	var out []byte
	for _, c := range utf16.Encode([]rune("\uFEFF" + text)) {
		out = binary.LittleEndian.AppendUint16(out, c)
	}
	return string(out)
}

// fileForms returns the ways in which a backup is commonly saved.
func fileForms(text []byte) map[string]string {
	value := encode(text)
	response := "{\n  \"request_id\": \"1\",\n  \"data\": {\n    \"backup\": \"" + value + "\"\n  },\n  \"warnings\": null\n}\n"
	return map[string]string{
		"field": value, "newline": value + "\n", "CRLF and BOM": "\uFEFF" + value + "\r\n", "UTF-16": utf16LE(value + "\r\n"),
		"wrapped": regexp.MustCompile(`.{1,76}`).ReplaceAllString(value, "$0\r\n"), "JSON string": `"` + value + `"`,
		"JSON": response, "JSON in UTF-16": utf16LE(response), "data member": `{"backup":"` + value + `"}`,
		"table":   "Key       Value\n---       -----\nbackup    " + value + "\n",
		"YAML":    "data:\n  backup: " + value + "\nlease_duration: 0\n",
		"decoded": string(text),
	}
}

func TestFileForms(t *testing.T) {
	for name, file := range fileForms(backup(nil, secretEntry(1, 32))) {
		if k, err := transitbackup.Parse([]byte(file)); err != nil || !bytes.Equal(k.Versions[0].Key, fill(1, 32)) {
			t.Errorf("%s: wrong key, or error %v", name, err)
		}
	}
}

// quotedMaterial matches a long run of base64 or digits.
var quotedMaterial = regexp.MustCompile(`[A-Za-z0-9+]{20}`)

func TestRejections(t *testing.T) {
	aes := func(settings object) string { return encode(backup(settings, secretEntry(1, 32))) }
	one := func(keyType int, e object) string { return encode(backup(object{"type": keyType}, e)) }
	ec := func(name string, value any) string {
		_, e := ecKey(elliptic.P256())
		return one(1, with(e, name, value))
	}
	convergent := object{"derived": true, "kdf": 1, "convergent_encryption": true, "convergent_version": 2}
	for _, tt := range []struct{ file, want string }{
		{" \r\n", "is empty"},
		{"Error reading transit/backup/orders: 403", "line 1, byte 36: the input is not base64"},
		{aes(nil)[:200], "truncated"},
		{aes(nil) + "\n" + aes(nil), "more than one backup"},
		{encode(fill(1, 32)), "not a transit key backup"},
		{`{"policy":{"name":"orders"}}`, "not a transit key backup"},
		{`{"errors":["permission denied"]}`, "error response"},
		{`{"data":{"name":"orders","keys":{"1":"` + encode(fill(1, 32)) + `"}}}`, "transit/export"},
		{aes(object{"type": 10}), "managed key"},
		{aes(object{"type": 11, "soft_deleted": false}), "xchacha20-poly1305"},
		{aes(object{"type": 12}), "key type 12"},
		{aes(object{"soft_deleted": true}), "soft-deleted"},
		{aes(object{"version_template": "x{{version}}:"}), "version_template"},
		{aes(object{"derived": true, "kdf": 0}), "kdf 0"},
		{aes(object{"derived": true, "kdf": 1, "type": 1}), "derived ecdsa-p256"},
		{aes(object{"convergent_encryption": true}), "not derived"},
		{aes(convergent), "version 1 uses convergent_version 2"},
		{aes(object{"latest_version": 0}), "latest_version"},
		{aes(object{"min_decryption_version": 2}), "latest_version"},
		{aes(object{"latest_version": uint32(math.MaxUint32)}), "version 2 is missing"},
		{aes(object{"latest_version": rsaKey().D}), "invalid value in policy.latest_version"},
		{encode(backup(object{"latest_version": 1}, secretEntry(1, 32), secretEntry(2, 32))), "above its latest_version"},
		{one(8, secretEntry(1, 32)), "version 1 has a key of 32 bytes"},
		{one(0, with(secretEntry(1, 32), "hmac_key", fill(1, 31))), "hmac_key of 31 bytes"},
		{one(0, with(secretEntry(1, 32), "time", encode(fill(1, 32)))), "invalid key or timestamp"},
		{one(2, secretEntry(1, 64)), "invalid private key"},
		{one(2, object{"public_key": "AA=="}), "only a public key"},
		{ec("ec_d", nil), "only a public key"},
		{ec("ec_d", 8.9e76), "rounded its numbers"},
		{ec("ec_d", 5), "invalid private key"},
		{ec("ec_y", rsaKey().D), "invalid private key"},
		{one(3, object{"rsa_public_key": object{"N": 1}}), "only a public key"},
		{one(3, rsaEntry(object{"D": 5})), "invalid private key"},
		{one(3, rsaEntry(object{"Primes": []any{nil, nil}})), "invalid private key"},
		{one(9, rsaEntry(nil)), "2048-bit modulus, not 3072"},
		{one(4, rsaEntry(nil)), "2048-bit modulus, not 4096"},
	} {
		_, err := transitbackup.Parse([]byte(tt.file))
		problem, ok := errors.AsType[*userfile.Error](err)
		if !ok || !strings.Contains(err.Error(), tt.want) || problem.Hint == "" || quotedMaterial.MatchString(err.Error()) {
			t.Errorf("got %v, want an error with a hint and %q", err, tt.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, file := range fileForms(backup(object{"min_available_version": 2, "min_decryption_version": 3},
		secretEntry(2, 32), secretEntry(3, 32))) {
		f.Add([]byte(file))
	}
	_, ec := ecKey(elliptic.P256())
	f.Add(backup(object{"type": 1}, ec))
	f.Add(backup(object{"type": 2}, object{"key": []byte(ed25519.NewKeyFromSeed(fill(3, 32)))}))
	f.Add(backup(object{"type": 3}, rsaEntry(nil)))
	f.Fuzz(func(t *testing.T, file []byte) {
		k, err := transitbackup.Parse(file)
		if err != nil {
			if _, ok := errors.AsType[*userfile.Error](err); !ok || quotedMaterial.MatchString(err.Error()) {
				t.Fatalf("the error may quote the input: %v", err)
			}
			return
		}
		number := k.Versions[0].Number
		for _, v := range k.Versions {
			if v.Number == 0 || v.Number != number || len(v.Key) < 16 {
				t.Fatalf("version %d is out of order or has no key", v.Number)
			}
			number++
		}
		if m := k.MinDecryptionVersion; m < k.Versions[0].Number || m > number-1 {
			t.Fatalf("the minimum version %d does not exist", m)
		}
	})
}
