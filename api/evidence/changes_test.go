package evidence

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func changeLines() []string {
	line := func(node string, seq, second int, action, result, rest string) string {
		return fmt.Sprintf(`{"seq":%d,"time":"2026-01-01T00:00:%02dZ","node":%q,"request_id":"r%[2]d","action":%[4]q,`+
			`"result":%q%s}`, seq, second, node, action, result, rest)
	}
	values := func(index int) string {
		return fmt.Sprintf(`,"commit_index":%d,"changes":`+
			`[{"object":"user","id":"u","name":"a\n","field":"f","new":"x"}]`, index)
	}
	return []string{
		line("a", 1, 1, "context.create", "success", ""),
		line("a", 2, 2, "context.create/values", "success", values(7)),
		line("a", 3, 2, "context.create", "success", ""),
		line("a", 4, 5, "context.create", "started", ""),
		line("a", 5, 5, "context.create/values", "success", values(9)),
		line("a", 6, 5, "context.create", "success", ""),
		line("a", 7, 6, "context.create", "denied", ""),
		line("a", 8, 7, "context.create", "started", ""),
		line("b", 1, 3, "crypto.encrypt", "success", ""),
		line("b", 2, 4, "crypto.encrypt/values", "success", values(8)),
		line("b", 3, 4, "crypto.encrypt", "success", ""),
		line("b", 4, 8, "context.create/values", "success", values(10)),
	}
}

func TestChangeLog(t *testing.T) {
	lines := changeLines()
	for after, want := range map[Point]string{
		{}: "a1 a3 b3 a6 a8 b4", {Index: 7}: "b3 a6 a8 b4", {Time: time.Date(2026, 1, 1, 0, 0, 5, 0, time.UTC)}: "a6 a8 b4",
	} {
		for _, text := range []string{strings.Join(lines, "\r\n"), "\n[" + strings.Join(lines, ",") + "]"} {
			l := NewChangeLog(after)
			if err := l.ReadJSON(strings.NewReader(text)); err != nil {
				t.Fatal(err)
			}
			changes, logs, err := l.Finish()
			var got []string
			for _, c := range changes {
				got = append(got, fmt.Sprint(c[0].Node, c[0].Sequence))
			}
			if err != nil || strings.Join(got, " ") != want || logs[0].Last.Second() != 7 || logs[1].Last.Second() != 8 {
				t.Fatalf("after %v: got %v in %v, %v, want %s", after, got, logs, err, want)
			}
			text := changes[len(changes)-3].String()
			if strings.Count(text, "\n") != 1 || !strings.HasSuffix(text, `"" -> "x"`) {
				t.Errorf("got %q, want the record and one line of values", text)
			}
			if l.ReachesPoint() == (after == Point{}) {
				t.Errorf("after %v: ReachesPoint is %v", after, l.ReachesPoint())
			}
		}
	}
}

func TestChangeLogRejectsPartialInput(t *testing.T) {
	line := changeLines()[0]
	for _, text := range []string{
		"", "time,node", `{"records":[]}`, line + line[:20], "[" + line, "[" + line + "][]", line + "]",
	} {
		if err := NewChangeLog(Point{}).ReadJSON(strings.NewReader(text)); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestChangeLogOmitsRequestsWithoutEffect(t *testing.T) {
	for fields, want := range map[string]int{
		`"action":"cluster.settings-change"`:                                1,
		`"action":"cluster.settings-change","cause":"dry-run"`:              0,
		`"action":"cluster.settings-adopt","cause":"unchanged"`:             0,
		`"action":"incident.person","cause":"plan"`:                         0,
		`"action":"backup.restore","cause":"forced"`:                        1,
		`"action":"incident.person","cause":"plan","changes":[{"new":"x"}]`: 1,
	} {
		l := NewChangeLog(Point{})
		record := `{"seq":1,"time":"2026-01-01T00:00:00Z","node":"a","result":"success",` + fields + "}"
		if err := l.ReadJSON(strings.NewReader(record)); err != nil {
			t.Fatal(err)
		}

		if changes, _, err := l.Finish(); err != nil || len(changes) != want {
			t.Errorf("%s: got %d changes, %v, want %d", fields, len(changes), err, want)
		}
	}
}

func TestARequestIsNoChange(t *testing.T) {
	l := NewChangeLog(Point{})
	check(t, l.ReadJSON(strings.NewReader(`{"seq":1,"time":"2026-01-01T00:00:00Z","node":"a","action":"backup.restore",`+
		`"result":"success","cause":"approval-asked"}`)))

	if changes, _, err := l.Finish(); err != nil || len(changes) > 0 {
		t.Errorf("got %v, %v, want no change", changes, err)
	}
}
