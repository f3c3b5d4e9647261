package offline

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/enginetest"
)

// openTerminal returns both ends of a pseudoterminal.
func openTerminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = user.Close() })
	if err := unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetUint32(int(user.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	if program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Close() })
	return user, program
}

func TestTypedShareIsHidden(t *testing.T) {
	_, shares := enginetest.Ceremony(t)
	digits := strings.TrimSpace(shares[0].Digits())
	user, program := openTerminal(t)
	done := make(chan error, 1)
	go func() {
		done <- CheckShare(t.Context(), "", program, program)
		_, _ = program.WriteString("\x00")
	}()
	screen := bufio.NewReader(user)
	if _, err := screen.ReadString(':'); err != nil { // the prompt
		t.Fatal(err)
	}
	if _, err := user.WriteString(digits + "\n"); err != nil {
		t.Fatal(err)
	}
	shown, err := screen.ReadString(0)
	if err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	for group := range strings.FieldsSeq(digits) {
		if strings.Contains(shown, group) {
			t.Fatal("the share was echoed")
		}
	}
	if after, err := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS); err != nil || after.Lflag&unix.ECHO == 0 {
		t.Errorf("echo was not restored: %v", err)
	}
}
