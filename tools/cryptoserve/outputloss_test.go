//go:build unix

package main

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cryptoserve/appliance/cmd/cmdutil"
	"cryptoserve/tools/dev/testenv"
)

// eachOutputCase runs test with the command line of each case in outputCases.
func eachOutputCase(t *testing.T, selected func(outputCase) bool, test func(b *outputBench, line string)) {
	testenv.Sequential(t)
	for name, cases := range outputCases {
		for _, c := range cases {
			if selected(c) {
				t.Run(name, func(t *testing.T) { test(newOutputBench(t, newOutputNode(t), c.data), name+" "+c.args) })
			}
		}
	}
}

func TestInPlaceOutputKeepsConcurrentWrites(t *testing.T) {
	eachOutputCase(t, func(c outputCase) bool { return c.inPlace }, func(b *outputBench, line string) {
		original := b.read("DATA")
		for name, change := range map[string]func(){
			"appended": func() { b.write("DATA", original+precious) },
			"rotated":  func() { b.must(os.Rename("DATA", "DATA.1")); b.write("DATA", precious) },
		} {
			b.write("DATA", original)
			b.node.hook.Lock()
			b.node.onWrite = change
			b.node.hook.Unlock()

			code, stderr := b.run(strings.Replace(line, "OUT", "DATA", 1))
			if code != exitError || !strings.Contains(stderr, "changed") || !strings.HasSuffix(b.read("DATA"), precious) {
				b.Errorf("%s: exit code %d, content %q: %s", name, code, b.read("DATA"), stderr)
			}
		}
	})
}

func TestEmptyStandardInputReplacesNothing(t *testing.T) {
	readsData := func(c outputCase) bool { return strings.Contains(c.args, "DATA") }
	eachOutputCase(t, readsData, func(b *outputBench, line string) {
		for _, argument := range []string{"", "-"} {
			b.write("OUT", precious)
			code, stderr := b.run(strings.Replace(line, "DATA", argument, 1))
			if code == exitOK || b.read("OUT") != precious {
				b.Errorf("FILE %q: exit code %d, content %q: %s", argument, code, b.read("OUT"), stderr)
			}
		}
	})

	b := newOutputBench(t, newOutputNode(t), "")
	b.expectReplaced("new", "encrypt --context x -o new")
	if stderr := b.expectKept("DATA", "encrypt --context x -o DATA"); !strings.Contains(stderr, "FILE argument") {
		t.Errorf("got %q, want the fix", stderr)
	}
	b.expectReplaced("DATA", "encrypt --context x /dev/null -o DATA")
}

func TestDashIsNoFileName(t *testing.T) {
	output := regexp.MustCompile(`OUT|DIR`)
	hasOutput := func(c outputCase) bool { return output.MatchString(c.args) }

	eachOutputCase(t, hasOutput, func(b *outputBench, line string) {
		if strings.Contains(line, "audit watch") {
			line += " --listen invalid" // would otherwise run forever if it accepted the directory
		}
		if strings.Contains(line, "--secret-out") {
			if code, stderr := b.run(output.ReplaceAllString(line, "-")); code != exitUsage {
				b.Errorf("a raw secret shares standard output: exit code %d: %s", code, stderr)
			}
			line += " --ciphertext-out ciphertext"
		}

		b.write("printed", "")
		code, stderr := b.run(output.ReplaceAllString(line, "-") + " >> printed")
		rejected := code == exitUsage && strings.Contains(stderr, "./-")
		printed := code == exitOK && b.read("printed") != ""
		if isDir := strings.Contains(line, "DIR"); statPath("-") != nil || rejected != isDir || printed == isDir {
			b.Errorf("exit code %d, printed %q: %s", code, b.read("printed"), stderr)
		}
	})
}

// inherit opens a file like a shell redirection, and returns the path of a descriptor that the command may close.
func (b *outputBench) inherit(name string, flag int) string {
	fd, err := syscall.Open(name, flag, 0)
	b.must(err)
	return fmt.Sprintf("/dev/fd/%d", fd)
}

func TestSecretAndCiphertextAreReplacedTogether(t *testing.T) {
	b := newGuardBench(t)
	for _, flags := range []string{"--ciphertext-out DATA --secret-out ", "--secret-out DATA --ciphertext-out "} {
		unwritable := b.inherit("IN1", os.O_RDONLY)
		if stderr := b.expectKept("DATA", "datakey --context x --force "+flags+unwritable); !strings.Contains(stderr, unwritable) {
			t.Errorf("got %q, want the name %s", stderr, unwritable)
		}
	}

	b.node.onWrite = func() { b.write("secret", precious) }
	b.expectKept("ciphertext", "datakey --context x --secret-out secret --ciphertext-out ciphertext")
}

func TestDescriptorKeepsAnIrreplaceableResult(t *testing.T) {
	b := newGuardBench(t)
	b.expectRefused("DATA", "datakey --context x --ciphertext-out "+b.inherit("DATA", os.O_RDWR), "--force")
	b.expectReplaced("DATA", "datakey --context x --ciphertext-out "+b.inherit("DATA", os.O_WRONLY|os.O_APPEND))
}

// assignableGroup returns a group that the test may give to a file. It is the default group if there is no other.
func assignableGroup() int {
	groups, _ := os.Getgroups()
	if os.Geteuid() == 0 {
		groups = []int{4242}
	}

	if i := slices.IndexFunc(groups, func(gid int) bool { return gid != os.Getegid() }); i >= 0 {
		return groups[i]
	}
	return os.Getegid()
}

func TestRedirectionKeepsAGroupLikeOut(t *testing.T) {
	b := newGuardBench(t)
	for _, command := range []string{"app token create shop", "random 3"} {
		for _, dirMode := range []os.FileMode{0o700, 0o700 | os.ModeSetgid} {
			b.must(os.Chown(".", -1, assignableGroup()))
			b.must(os.Chmod(".", dirMode))
			for _, name := range []string{"out", "redirected"} {
				b.write(name, "")
				b.must(os.Chown(name, -1, assignableGroup()))
				b.must(os.Chmod(name, 0o640))
			}

			b.expectOK(command + " -o out")
			b.expectOK(command + " >> redirected")
			b.expectMode("redirected", statPath("out").Mode().Perm())
		}
	}
}

// TestProtectionsThatFollowFromHelp fails if a reworded help text hides an input or a format.
func TestProtectionsThatFollowFromHelp(t *testing.T) {
	var got []string
	cmdutil.Walk(new(app).root(), func(cmd *cobra.Command) {
		name := commandName(cmd)
		if outputRules[name].kind == undeclared {
			return
		}

		hasCase := slices.ContainsFunc(outputCases[name], func(c outputCase) bool { return strings.Contains(c.args, "DATA") })
		if hasCase != strings.Contains(strings.Join(placeholders(cmd.Use), " "), "FILE") {
			t.Errorf("%s needs both a FILE argument and a case with DATA", name)
		}

		if formats := ownFormats(cmd); cmd.Flags().Lookup("format") != nil {
			got = append(got, name+" --format "+strings.Join(formats, ","))
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			value, _ := pflag.UnquoteUsage(f)
			switch namedFile := strings.HasSuffix(f.Name, "file"); {
			case namedFile && value != "file":
				t.Errorf("the help of %s --%s must call its value `file`", name, f.Name)
			case !namedFile && value == "file" && !isOutputFlag(f):
				got = append(got, name+" --"+f.Name)
			}
		})
	})

	slices.Sort(got)
	want := []string{
		"app client-key add --public-key", "app create --certificate", "app create --private-key",
		"app create --proof", "app create --public-key", "app rotate --certificate", "app rotate --private-key",
		"app rotate --proof", "app rotate --public-key", "audit export --format native,csv,json",
		"audit watch --tls-cert", "audit watch --tls-key", "init --setup", "key public --format pem,jwk,raw",
		"kmip enroll --certificate", "kmip enroll --csr", "kmip enroll --private-key", "kmip enroll --proof",
		"kmip renew --certificate", "kmip renew --csr", "kmip renew --private-key", "kmip renew --proof",
		"sign --format der,raw,jws", "support bundle --config", "support bundle --log",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the inputs and formats %#v, want %#v", got, want)
	}
}
