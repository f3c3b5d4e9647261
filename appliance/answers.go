package appliance

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"

	"cryptoserve/api/wire"
	"cryptoserve/engine/backup"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/people"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// firstRunVersion is the version of first-run.yaml that this program reads.
const firstRunVersion = 1

// trial collects what is wrong with the answers of a first run, and what is worth telling.
type trial struct {
	notes    []wire.AnswerNote
	problems []fault.Field
}

func (t *trial) note(answer, format string, args ...any) {
	t.notes = append(t.notes, wire.AnswerNote{Answer: answer, Detail: fmt.Sprintf(format, args...)})
}

func (t *trial) problem(answer, detail string) {
	t.problems = append(t.problems, fault.Field{Name: answer, Detail: detail})
}

// wrong adds each problem of a joined error whose lines begin with the name of a setting.
func (t *trial) wrong(err error) {
	if err == nil {
		return
	}
	for line := range strings.Lines(err.Error()) {
		name, detail, found := strings.Cut(strings.TrimSpace(line), ": ")
		if !found {
			name, detail = "", strings.TrimSpace(line)
		}
		t.problem(strings.TrimSuffix("config."+name, "."), detail)
	}
}

// err returns all problems as one refusal, nil without any.
func (t *trial) err() error {
	if len(t.problems) == 0 {
		return nil
	}
	return &fault.Error{Kind: fault.Malformed, Op: "setup.answers", Detail: "some answers cannot be taken; nothing was made", Fields: t.problems}
}

// try tries each answer of a first run and keeps nothing. It returns the configuration that they make with the configuration file, and what of it
// is not in that file.
func (s *setup) try(ctx context.Context, in *wire.FirstRun) (Config, json.RawMessage, []wire.AnswerNote, error) {
	t := &trial{notes: []wire.AnswerNote{}}
	if in.Version != firstRunVersion {
		t.problem("version", fmt.Sprintf("is %d, this program reads version %d", in.Version, firstRunVersion))
	}
	custodians, err := custodiansOf(in)
	if err != nil {
		t.problem("custodians", fmt.Sprintf("must be '3 of 5' or other such numbers, the text of a ceremony.pem, which 'cryptoserved custodians new' "+
			"makes, or %q: without custodians, whoever loses all tokens loses all data", wire.NoCustodians))
	}
	t.owners(in.Owners)
	if err := clockPossible(now()); err != nil {
		t.problem("clock", err.Error())
	} else if synchronised, known := clockSynchronised(); known && !synchronised {
		t.note("clock", "Nothing synchronises the clock of this machine, which says %s. %s", now().UTC().Format(time.RFC3339), runTimeSync)
	}
	c, settings, err := s.merge(in.Config)
	if err != nil {
		t.problem("config", err.Error())
		return c, nil, nil, t.err()
	}
	s.trySettings(ctx, t, &c, in.Config)
	if len(t.problems) == 0 { // each trial of a token takes a login
		t.token(ctx, &c, custodians.wanted())
	}
	return c, settings, t.notes, t.err()
}

func prefixed(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

func fipsPossible(c *Config) error {
	mode, err := c.FIPS.mode()
	if err != nil {
		return err
	}
	return checkFIPS(mode)
}

func (t *trial) owners(names []string) {
	switch len(names) {
	case 0:
		t.problem("owners", "name the first owner, and better a second one too")
	case 1:
		t.note("owners", "With one owner nobody can approve what needs two people. Invite a second one soon: cryptoserve invitation create --role owner --role operator")
	}
	for i, name := range names {
		if !people.ValidUserName(name) {
			t.problem("owners", fmt.Sprintf("%q is no name: 1 to 64 bytes of text, without control characters and blanks at its ends", name))
		}
		if slices.Contains(names[:i], name) {
			t.problem("owners", fmt.Sprintf("%q is there twice", name))
		}
	}
}

// merge returns the configuration that the answers make with the configuration file. settings are the answers, with what a first run adds.
func (s *setup) merge(answers map[string]any) (c Config, settings json.RawMessage, err error) {
	if answers == nil {
		answers = map[string]any{}
	}
	for _, name := range []string{"version", "data_dir"} {
		if _, there := answers[name]; there {
			return c, nil, fmt.Errorf("%s: only the configuration file can say this", name)
		}
	}
	file, said, err := s.said()
	if err != nil {
		return c, nil, err
	}
	if name := contradiction("", answers, said); name != "" {
		return c, nil, fmt.Errorf("%s: the configuration file %s has another value, which would count: remove it from one of the two", name, s.config.file)
	}
	read := func() (Config, error) {
		if settings, err = json.Marshal(answers); err != nil {
			return c, err
		}
		return withSettings(settings, s.config.file, file)
	}
	if c, err = read(); err != nil {
		return c, nil, err
	}
	for name, value := range c.missing() {
		set(answers, strings.Split(name, "."), value)
	}
	if !setsAuditRetention(answers, said) {
		set(answers, []string{"audit", "searchable"}, defaultSearchable.String())
		set(answers, []string{"audit", "keep"}, defaultKeep.String())
	}
	c, err = read()
	return c, settings, err
}

// said returns the configuration file, and what it says.
func (s *setup) said() (file []byte, said map[string]any, err error) {
	file = []byte("version: 1\ndata_dir: " + s.config.DataDir + "\nlisten: " + s.config.Listen + "\n")
	if s.config.file != "" {
		if file, err = readText(s.config.file, userfile.Config); err != nil {
			return nil, nil, err
		}
	}
	err = yaml.Unmarshal(file, &said)
	return file, said, err
}

// settingsIn returns the names of the settings in a tree, such as hsm.module.
func settingsIn(place string, tree map[string]any) []string {
	list := []string{}
	for name, value := range tree {
		if inner, ok := value.(map[string]any); ok {
			list = append(list, settingsIn(place+name+".", inner)...)
		} else {
			list = append(list, place+name)
		}
	}
	slices.Sort(list)
	return list
}

// missing returns what a new node has where nobody said otherwise.
func (c *Config) missing() map[string]any {
	more := map[string]any{}
	if c.HSM.SoftHSMDir != "" && c.HSM.PINFile == "" {
		more["hsm.pin_file"] = filepath.Join(c.DataDir, "token.pin")
		more["hsm.so_pin_file"] = soPINFile(filepath.Join(c.DataDir, "token.pin"))
	}
	if len(c.Backup.Targets) == 0 {
		more["backup.targets"] = []any{map[string]any{"name": "local", "directory": filepath.Join(c.DataDir, "backups")}}
	}
	return more
}

func set(in map[string]any, path []string, value any) {
	for ; len(path) > 1; path = path[1:] {
		next, ok := in[path[0]].(map[string]any)
		if !ok {
			next = map[string]any{}
			in[path[0]] = next
		}
		in = next
	}
	in[path[0]] = value
}

// contradiction returns the name of a setting that both have, with different values.
func contradiction(place string, answers, said map[string]any) string {
	for name, answer := range answers {
		other, both := said[name]
		if !both {
			continue
		}
		inner, ok := answer.(map[string]any)
		if others, also := other.(map[string]any); ok && also {
			if found := contradiction(place+name+".", inner, others); found != "" {
				return found
			}
			continue
		}
		a, _ := json.Marshal(answer)
		b, _ := json.Marshal(other)
		if !bytes.Equal(a, b) && !reflect.DeepEqual(answer, other) {
			return place + name
		}
	}
	return ""
}

// tryBackups writes a file to each place for backups and removes it.
func (s *setup) tryBackups(ctx context.Context, t *trial, c *Config) {
	targets, err := c.Backup.open(c.DataDir, s.node.log)
	if err != nil {
		t.problem("config.backup", advised(err, c.DataDir).Error())
		return
	}
	for i, target := range targets {
		name := fmt.Sprintf("config.backup.targets[%d]", i)
		var random [8]byte
		rand.Read(random[:])
		file := backup.FileName(backup.NewID(time.Unix(0, 0), random)) // never taken for the latest backup
		err := target.Place.Put(ctx, file, strings.NewReader("a trial of the first run\n"))
		if err == nil {
			err = target.Place.Delete(ctx, file)
		}
		if err != nil {
			t.problem(name, advised(err, c.Backup.Targets[i].Directory).Error())
		}
		if below, err := filepath.Rel(c.DataDir, c.Backup.Targets[i].Directory); err == nil && filepath.IsLocal(below) && c.Backup.Targets[i].S3 == nil {
			t.note(name, "Backups lie on the disk that they are to save. Name another place in backup.targets of the configuration file.")
		}
	}
}

// token logs in to the token and tries it, or says that one is made. With custodians it has to wrap its keys for them.
func (t *trial) token(ctx context.Context, c *Config, custodians bool) {
	if !c.HSM.ownToken() {
		if _, err := softhsm.Library(); err != nil && c.HSM.Module == "" {
			t.problem("config.hsm.module", err.Error())
			return
		}
		t.note("config.hsm", "A SoftHSM2 token is made in %s, with its PIN in a file beside it. It is software: whoever copies the disk has the keys.", c.HSM.SoftHSMDir)
		return
	}
	config, _, err := c.HSM.token()
	if err == nil {
		config.PIN, err = c.HSM.readPIN()
	}
	if err != nil {
		t.problem("config.hsm", err.Error())
		return
	}
	defer config.PIN.Destroy()
	report, err := hsm.Probe(ctx, config)
	switch {
	case errors.Is(err, hsm.ErrPIN):
		t.problem("config.hsm.pin_file", "the token refused the PIN, which has used up one of its tries: correct the file before the next one")
	case err != nil:
		t.problem("config.hsm", err.Error())
	case report.Verdict.Keys == "":
		t.problem("config.hsm", "the token cannot be used: "+report.Verdict.Why+"; see 'cryptoserved hsm probe'")
	case custodians && (report.Verdict.Keys != hsm.KeysFull || c.HSM.soPINFile() == ""):
		t.problem("custodians", "the token cannot wrap its keys for them: it has to be full, and hsm.so_pin_file has to name the PIN of its security officer. "+
			"Without that, take \""+wire.NoCustodians+"\" and back the token up with the tool of its vendor")
	default:
		t.note("config.hsm", "%s, token %s: %s.", report.Library, report.Label, report.Verdict.Keys)
	}
}
