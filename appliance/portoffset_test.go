package appliance

import "testing"

func TestOffsetPort(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:9464": "127.0.0.1:9474",
		"[::1]:5696":     "[::1]:5706",
		"localhost:0":    "localhost:0",
		"":               "",
	} {
		if got := offsetPort(address, 10); got != want {
			t.Errorf("%q became %q, want %q", address, got, want)
		}
	}
}
