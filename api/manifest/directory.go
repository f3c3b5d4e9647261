package manifest

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// FilesIn returns the YAML and JSON files of a directory, and the other entries that a user might expect to be read. It
// does not descend, because subdirectories often hold the variants for different environments.
func FilesIn(dir string) (names, skipped []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}

	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		hidden := strings.HasPrefix(entry.Name(), ".")
		isDocument := slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name)))
		switch {
		case isDocument && !hidden && !IsDirectory(name):
			names = append(names, name)
		case isDocument || !hidden:
			skipped = append(skipped, name)
		}
	}

	if len(names) == 0 {
		return nil, skipped, errors.New("it has no .yaml, .yml or .json file; check the path")
	}
	return names, skipped, nil
}

// IsDirectory reports whether a manifest's path names a directory, whose files FilesIn lists.
func IsDirectory(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}
