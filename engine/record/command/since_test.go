package command

import "testing"

func TestRequiredVersionCoversNewFields(t *testing.T) {
	type part struct {
		Old string
		New []string `since:"5"`
	}
	type body struct {
		Part    part
		Pointer *part
		List    []part
		Map     map[string]part
		Later   *bool `since:"6"`
	}
	set := part{New: []string{"x"}}
	for name, tt := range map[string]struct {
		body body
		want uint32
	}{
		"old fields":       {body{Part: part{Old: "x"}, Pointer: &part{}, List: []part{{}}}, 0},
		"empty list":       {body{Part: part{New: []string{}}}, 0},
		"in a struct":      {body{Part: set}, 5},
		"behind a pointer": {body{Pointer: &set}, 5},
		"in a list":        {body{List: []part{{}, set}}, 5},
		"in a map":         {body{Map: map[string]part{"a": set}}, 5},
		"the newest":       {body{Part: set, Later: new(false)}, 6},
	} {
		if got, err := RequiredVersion(tt.body); err != nil || got != tt.want {
			t.Errorf("%s: version %d, %v; want %d", name, got, err, tt.want)
		}
	}
}
