package main

import (
	"bytes"
	"encoding/hex"
	"errors"
	"net/http"
	"testing"
	"time"

	"cryptoserve/api/client"
)

var sampleObject = &object{
	id: "o", key: "k", keyID: "i", signatureBytes: 64, attributes: template{{ckaLabel, []byte("l")}},
}

func TestObjectEncoding(t *testing.T) {
	const want = "0000002c" + "000000016f" + "0000000a" + "000000016b" + "0000000169" +
		"0000000000000040" + "0000000d" + "0000000000000003" + "000000016c"
	if got := hex.EncodeToString(encoder{}.object(sampleObject)); got != want {
		t.Errorf("got %s, want %s; a new format needs a new protocol version", got, want)
	}
}

type offline struct{}

func (offline) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("offline") }

// FuzzChannel checks that every request gets one well-formed response. The helper has no network.
func FuzzChannel(f *testing.F) {
	begin := func(op uint64) encoder { return encoder{}.number(op).number(0).text("pin") }
	reference := encoder{}.text("k").text("i")
	key := template{flag(ckaToken, true), {ckaECParams, []byte(p256)}}
	for _, seed := range []encoder{
		begin(opLogin), begin(opFind).template(key), begin(opDigest).number(ckmSHA256).text("").text("data"),
		begin(opSign).bytes(reference).number(ckmECDSA).number(0).text("").bytes(make([]byte, 32)),
		begin(opGenerate).number(ckmECKeyPairGen).text("nonce").template(key).template(key),
		begin(opCreate).template(template{ulongs(ckaClass, ckoCertificate), {ckaValue, certificate("test").Raw}}),
		begin(opSet).text("o").template(key).template(sampleObject.attributes), begin(opDestroy).text("o"),
		begin(opFindPublic).template(key),
	} {
		f.Add([]byte(seed))
	}
	h := &helper{
		settings: settings{config: config{Contexts: []string{"general"}, Timeout: time.Minute}},
		cluster: &cluster{client: must(client.New(client.Config{
			Server: "https://node", Transport: offline{}, Retry: client.Retry{Attempts: 1},
		}))},
	}
	h.cluster.learned.Store(new(""))
	greeting := encoder{}.number(protocolVersion).text("").text("")
	f.Fuzz(func(t *testing.T, request []byte) {
		var out bytes.Buffer
		h.serveChannel(bytes.NewReader(encoder{}.bytes(greeting).bytes(request)), &out)
		d := &decoder{rest: out.Bytes()}
		d.nested(func(d *decoder) { _, _, _, _ = d.number(), d.bytes(), d.bytes(), d.bytes() })
		noError(t, d.end())
	})
}
