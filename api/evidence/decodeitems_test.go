package evidence

import (
	"encoding/json"
	"reflect"
	"testing"

	"cryptoserve/api/wire"
)

func TestEditedItemsAgreeWithJSON(t *testing.T) {
	t.Parallel()
	const start, items, end = `{"in":1,"items":`, `[[0,223],[5,0,"","fp:1],["],["a"]]`, `,"hash":"h"}` + "\n"
	if !decodeFlat(start+items+end, new(wire.AuditRecord)) {
		t.Error("a batch record needs encoding/json")
	}

	insertions := []string{"", "0", "-", ".5", "e1", "9007199254740993", ",", "[", "]", "[]", " ", "null", `,"items":[[7]]`}
	for at := range len(items) + 1 {
		for _, next := range []int{at, min(at+1, len(items))} {
			for _, insertion := range insertions {
				line := []byte(start + items[:at] + insertion + items[next:] + end)
				want := new(wire.AuditRecord)
				wantErr := json.Unmarshal(line, want)

				got, err := decodeRecord(line)
				if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %v, %v; want %v, %v", line, got.Items, err, want.Items, wantErr)
				}
			}
		}
	}
}
