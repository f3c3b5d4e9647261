package kmip_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/ttlv"

	"cryptoserve/engine/enginetest"
	"cryptoserve/tools/dev/testenv"
)

// TestOASIS runs the mandatory test cases of the profiles Symmetric Key Lifecycle (SKLC), Symmetric Key Foundry for
// FIPS 140 (SKFF) and Storage Array with Self-Encrypting Drives (SASED). It reads them from the library's module.
//
// No case is excluded, but the module lacks these cases for KMIP 1.2, and those of SASED for KMIP 1.1. The cases of a
// neighboring version run in their place. Further cases cover opaque objects, key pairs, ReKey and message extensions.
func TestOASIS(t *testing.T) {
	testenv.HeavyUnderRace(t)
	const all = `^(SKLC|SKFF|SASED)[-_]M[-_]`
	root, node := oasisDirectory(t), enginetest.New(t)
	for i, suite := range []struct {
		name, directory, files string
		version                kmip.ProtocolVersion
		count                  int
	}{
		{"1.0", "v1.0", all, kmip.V1_0, 18},
		{"1.1", "v1.1", all, kmip.V1_1, 15},
		{"1.3", "v1.3", all, kmip.V1_3, 18},
		{"1.4", "v1.4", all, kmip.V1_4, 18},
		{"1.0 as 1.1", "v1.0", `^SASED_M_`, kmip.V1_1, 3},
		{"1.3 as 1.2", "v1.3", all, kmip.V1_2, 18},
		{"opaque objects", "v1.4", `^OMOS-`, kmip.V1_4, 2},
		{"rekey", "v1.1", `^TC_9[134]_`, kmip.V1_1, 3},
		{"repeated rekey", "v1.4", `^TC-REKEY-`, kmip.V1_4, 1},
		{"other", "v1.2", `^TC_(ECC_1|131|82|71|72)_`, kmip.V1_2, 5},
	} {
		t.Run(suite.name, func(t *testing.T) {
			c := addClient(t, node, "suite-"+strconv.Itoa(i), suite.version) // SASED-M-3 continues SASED-M-2
			files := slices.DeleteFunc(must(os.ReadDir(filepath.Join(root, suite.directory))), func(e os.DirEntry) bool {
				return !regexp.MustCompile(suite.files).MatchString(e.Name())
			})
			if len(files) != suite.count {
				t.Fatalf("found %d cases, want %d", len(files), suite.count)
			}
			for _, file := range files {
				t.Run(file.Name(), func(t *testing.T) {
					c.tb = t
					runCase(c, string(must(os.ReadFile(filepath.Join(root, suite.directory, file.Name())))))
				})
			}
		})
	}
}

func oasisDirectory(t *testing.T) string {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/ovh/kmip-go").Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	return filepath.Join(strings.TrimSpace(string(out)), "kmiptest", "testdata")
}

var (
	commentPattern  = regexp.MustCompile(`(?s)<!--.*?-->`)
	messagePattern  = regexp.MustCompile(`(?s)<(RequestMessage|ResponseMessage)>.*?</(RequestMessage|ResponseMessage)>`)
	elementPattern  = regexp.MustCompile(`<[A-Za-z]`)
	variablePattern = regexp.MustCompile(`\$([A-Z_]+[0-9]*)([-+][0-9]+)?`)
	minorPattern    = regexp.MustCompile(`(<ProtocolVersionMinor [^>]*value=")[0-9]`)
)

// oasisCase is the state of a running test case.
type oasisCase struct {
	*client

	// bound maps variables, and the example values of generated keys and digests, to the server's values.
	bound map[string]string
	sent  []any // the values in the requests so far
}

func runCase(c *client, text string) {
	oc := &oasisCase{client: c, bound: map[string]string{}}
	text = minorPattern.ReplaceAllString(commentPattern.ReplaceAllString(text, ""), "${1}"+strconv.Itoa(c.version.Minor()))
	messages := messagePattern.FindAllString(text, -1)
	if len(messages) == 0 || len(messages)%2 != 0 {
		c.tb.Fatalf("the case has %d messages", len(messages))
	}
	for i := 0; i < len(messages); i += 2 {
		request := oc.load(messages[i], new(kmip.RequestMessage))
		walk(tree(c.tb, request), func(v ttlv.Value) { oc.sent = append(oc.sent, v.Value) })
		want := tree(c.tb, oc.load(messages[i+1], new(kmip.ResponseMessage)))
		got := tree(c.tb, c.serve(request))
		if err := oc.compare(got, want); err != nil {
			c.tb.Fatalf("exchange %d: %v\n%s", i/2, err, ttlv.MarshalText(got))
		}
	}
}

// load substitutes the bound variables in an XML message, and returns the message in TTLV.
func (c *oasisCase) load(text string, message any) []byte {
	text = variablePattern.ReplaceAllStringFunc(text, func(variable string) string {
		if offset, isTime := strings.CutPrefix(variable, "$NOW"); isTime {
			seconds, _ := strconv.Atoi(offset)
			return c.Clock.Now().Add(time.Duration(seconds) * time.Second).Format(time.RFC3339)
		}
		if value, bound := c.bound[variable]; bound {
			return value
		}
		return variable
	})
	if err := ttlv.UnmarshalXML([]byte(text), message); err != nil {
		c.tb.Fatal(err)
	}
	encoded, items := ttlv.MarshalTTLV(message), 0
	walk(tree(c.tb, encoded), func(ttlv.Value) { items++ })
	if elements := len(elementPattern.FindAllString(text, -1)); items != elements {
		c.tb.Fatalf("the library kept %d of %d elements of\n%s", items, elements, text)
	}
	return encoded
}

// compare returns the first difference between two items, apart from values that the server chooses: identifiers,
// timestamps, generated keys, their digests and their generator, error messages, and the vendor. It also accepts more
// entries than expected in the lists of operations, object types and attribute names. See "Permitted Test Case
// Variations" in the KMIP profiles.
func (c *oasisCase) compare(got, want ttlv.Value) error {
	if got.Tag != want.Tag || reflect.TypeOf(got.Value) != reflect.TypeOf(want.Value) {
		return fmt.Errorf("got %s (%T), want %s (%T)", ttlv.TagString(got.Tag), got.Value, ttlv.TagString(want.Tag), want.Value)
	}
	fromClient := slices.ContainsFunc(c.sent, func(v any) bool { return reflect.DeepEqual(v, want.Value) })
	equal := reflect.DeepEqual(got.Value, want.Value)
	switch w := want.Value.(type) {
	case ttlv.Struct:
		return c.compareFields(want.Tag, got.Value.(ttlv.Struct), w)
	case time.Time: // the clock does not advance, so it is the value of every date that the server sets
		equal = equal || got.Value.(time.Time).Equal(c.Clock.Now()) && (!fromClient || want.Tag == kmip.TagTimeStamp)
	case []byte:
		if g := got.Value.([]byte); !fromClient && (want.Tag == kmip.TagKeyMaterial || want.Tag == kmip.TagDigestValue) {
			equal = len(g) == len(w) && !bytes.Equal(g, make([]byte, len(g))) && c.bind(string(w), string(g))
		}
	case string:
		if g := got.Value.(string); strings.HasPrefix(w, "$") {
			equal = c.bind(w, g)
		} else if want.Tag == kmip.TagResultMessage || want.Tag == kmip.TagVendorIdentification {
			equal = g != ""
		}
	}
	if !equal {
		return fmt.Errorf("%s is %v, want %v", ttlv.TagString(want.Tag), got.Value, want.Value)
	}
	return nil
}

// bind reports whether key and value correspond only to each other.
func (c *oasisCase) bind(key, value string) bool {
	for k, v := range c.bound {
		if k == key || v == value {
			return k == key && v == value
		}
	}
	c.bound[key] = value
	return value != ""
}

func (c *oasisCase) compareFields(tag int, got, want ttlv.Struct) error {
	if tag == kmip.TagAttributeValue && len(want) > 0 && want[0].Tag == kmip.TagRNGAlgorithm && len(got) > 0 {
		got, want = got[:1], ttlv.Struct{{Tag: kmip.TagRNGAlgorithm, Value: got[0].Value}}
	}
	if tag == kmip.TagResponsePayload {
		var err error
		if got, want, err = withoutLists(got, want); err != nil {
			return err
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("%s has %d fields, want %d", ttlv.TagString(tag), len(got), len(want))
	}
	for i := range want {
		if err := c.compare(got[i], want[i]); err != nil {
			return err
		}
	}
	return nil
}

// withoutLists checks that the lists in a response to Query or GetAttributeList have the expected entries, and returns
// the other fields.
func withoutLists(got, want ttlv.Struct) (_, _ ttlv.Struct, err error) {
	if !slices.ContainsFunc(want, func(v ttlv.Value) bool { return v.Tag == kmip.TagOperation || v.Tag == kmip.TagAttributeName }) {
		return got, want, nil
	}
	listed := func(v ttlv.Value) bool {
		return v.Tag == kmip.TagOperation || v.Tag == kmip.TagObjectType || v.Tag == kmip.TagAttributeName
	}
	for _, w := range want {
		if listed(w) && !slices.ContainsFunc(got, func(g ttlv.Value) bool { return reflect.DeepEqual(g, w) }) {
			return nil, nil, fmt.Errorf("the list lacks the %s %v", ttlv.TagString(w.Tag), w.Value)
		}
	}
	return slices.DeleteFunc(slices.Clone(got), listed), slices.DeleteFunc(slices.Clone(want), listed), nil
}
