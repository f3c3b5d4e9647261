package client

import (
	"reflect"
	"slices"
	"sync"
)

// maxWarnings is the number of distinct warnings that a Client remembers. An older one may be reported again.
const maxWarnings = 256

// warningFilter passes each distinct warning to Config.OnWarning once.
type warningFilter struct {
	report func(string) // nil discards all warnings

	mu   sync.Mutex
	seen []string // oldest first
}

// addResponse reports the Warnings field of a decoded response. Reflection covers every present and future wire type.
func (f *warningFilter) addResponse(response any) {
	if v := reflect.Indirect(reflect.ValueOf(response)); f.report != nil && v.Kind() == reflect.Struct {
		if field := v.FieldByName("Warnings"); field.IsValid() {
			warnings, _ := reflect.TypeAssert[[]string](field)
			f.add(warnings)
		}
	}
}

func (f *warningFilter) add(warnings []string) {
	for _, warning := range warnings {
		if warning = sanitize(warning); f.report != nil && f.isNew(warning) {
			f.report(warning)
		}
	}
}

func (f *warningFilter) isNew(warning string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.Contains(f.seen, warning) {
		return false
	}
	if len(f.seen) == maxWarnings {
		f.seen = slices.Delete(f.seen, 0, 1)
	}
	f.seen = append(f.seen, warning)
	return true
}
