package server_test

import (
	"slices"
	"strings"

	"cryptoserve/engine/audit"
)

// changedFields summarizes changes for the golden file: +TYPE for created objects, -TYPE for deleted objects, and
// TYPE.FIELD for the changed fields of other objects.
func changedFields(changes []audit.Change) string {
	var list []string
	whole := map[[2]string]bool{}
	for _, c := range changes {
		field, _, _ := strings.Cut(c.Field, ".") // the rest may be a random ID
		switch object := [2]string{c.Object, c.ID}; {
		case field == "exists":
			whole[object] = true
			list = append(list, map[string]string{"yes": "+", "no": "-"}[c.New]+c.Object)
		case !whole[object]:
			list = append(list, c.Object+"."+field)
		}
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), ",")
}
