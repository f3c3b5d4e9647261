package evidence

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
)

// sumsName is the file that extends a pack's seal to the export within the pack. Signatures alone leave room for edits,
// such as to the trust policy. The seal covers this file like any other, so it cannot be removed to make a pack pass
// for one of an earlier release, which has none.
const sumsName = "export.sums"

// exportSums returns the contents of sumsName: the manifest's logs, and the digest of each file of the export except
// those in omit.
func (m *Manifest) exportSums(f exportDir, omit ...string) ([]byte, error) {
	names, err := f.files()
	if err != nil {
		return nil, err
	}
	sums := maps.Clone(m.Files)
	for _, name := range names {
		if m.hasLines(name) {
			if sums[name], err = f.sum(name); err != nil {
				return nil, err
			}
		}
	}
	text := fmt.Appendf(nil, "cryptoserve export sums 1\nexport version %d\n", m.Version)
	for _, l := range m.Logs {
		text = fmt.Appendf(text, "log %q %d %d %t\n", l.Node, l.First, l.Last, l.Complete)
	}
	for _, l := range m.Missing {
		text = fmt.Appendf(text, "missing %q %q\n", l.Node, l.Reason)
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		if m.exports(name) && !slices.Contains(omit, name) {
			text = fmt.Appendf(text, "%s %q\n", sums[name], name)
		}
	}
	return text, nil
}

func (p *packer) writeSums() error {
	text, err := p.manifest.exportSums(p.dir)
	if err != nil {
		return err
	}
	p.manifest.Files[sumsName] = fmt.Sprintf("%x", sha256.Sum256(text))
	return p.dir.write(sumsName, text)
}

// checkSums returns errSeal unless the export is the one that sumsName describes. Write can add the JSON table to a
// sealed pack, which is harmless because checkJSON derives it from the logs.
func (m *Manifest) checkSums(f exportDir) error {
	for _, omit := range [][]string{nil, {tableName + "." + string(JSON)}} {
		text, err := m.exportSums(f, omit...)
		if err != nil || m.Files[sumsName] == fmt.Sprintf("%x", sha256.Sum256(text)) {
			return err
		}
	}
	return errSeal
}
