package console

import "testing"

func TestFormWithoutRouteIsDetected(t *testing.T) {
	c := new(Console)
	c.mux = c.routes()
	v := visitWith(t, nil, devicePath)

	for action, routed := range map[string]bool{
		"":                 false, // the page's own address
		pageURL("account"): false,
		signInPath:         true,
	} {
		p := &page{Sections: []section{{Form: &formSpec{URL: action}}}}
		if err := c.checkFormRoutes(v, p); (err == nil) != routed {
			t.Errorf("action %q: got %v, want routed = %t", action, err, routed)
		}
	}

	p, err := devicePage(v)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.checkFormRoutes(v, p); err != nil {
		t.Error(err)
	}
}
