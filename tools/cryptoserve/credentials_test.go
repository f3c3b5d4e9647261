package main

import "testing"

func TestSameServerAcceptsLists(t *testing.T) {
	const one, two, three = "https://node-1:8443", "https://node-2:8443", "https://node-3:8443"
	for _, c := range []struct {
		saved, named string
		want         bool
	}{
		{one, one + "/", true},
		{one, two + "," + one, true},
		{one + "," + two, one + "," + two, true},
		{one + ", " + two, two, true},
		{one, two, false},
		{one + "," + two, three, false},
		{one + ",", three + ",", false},
	} {
		if got := sameServer(c.saved, c.named); got != c.want {
			t.Errorf("sameServer(%q, %q) = %v, want %v", c.saved, c.named, got, c.want)
		}
	}
}
