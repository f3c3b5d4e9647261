package devnode

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/manifest"
	"cryptoserve/engine/sys/userfile"
)

// The size limits of a manifest, which are those of 'cryptoserve apply'.
const (
	manifestFileBytes  = 16 << 20
	manifestTotalBytes = 64 << 20
)

// applyManifest does what 'cryptoserve apply --yes' does.
func applyManifest(ctx context.Context, owner *client.Client, given string, log *slog.Logger) error {
	sources, err := readManifest(ctx, given, log)
	if err != nil {
		return err
	}
	file, err := manifest.Parse(sources...)
	if err != nil {
		return err
	}

	plan, err := manifest.NewPlan(ctx, owner, file, "development node's manifest")
	if err != nil {
		return err
	}
	for _, warning := range plan.Warnings {
		log.Warn("manifest", "warning", warning)
	}

	return plan.Apply(ctx, func(c *manifest.Change) {
		if c.Status == manifest.Pending || c.Status == manifest.Manual || c.Status == manifest.Held {
			log.Warn("a change in the manifest is not in effect", "change", c.Title(), "status", c.Status, "notes", c.Notes)
		}
	})
}

// readManifest reads a file or a directory. An argument that has several lines or starts with a brace is the manifest
// itself, because a CI service has no access to the job's files.
func readManifest(ctx context.Context, given string, log *slog.Logger) ([]manifest.Source, error) {
	if strings.Contains(given, "\n") || strings.HasPrefix(given, "{") {
		return []manifest.Source{{Data: []byte(given)}}, nil
	}

	names := []string{given}
	isDirectory := manifest.IsDirectory(given)
	if isDirectory {
		found, skipped, err := manifest.FilesIn(given)
		if err != nil {
			return nil, fmt.Errorf("read directory %s: %w", given, err)
		}
		if len(skipped) > 0 {
			log.Warn("skipped entries of the manifest's directory", "entries", skipped)
		}
		names = found
	}

	var sources []manifest.Source
	total := 0
	for _, name := range names {
		data, err := userfile.Read(ctx, name, manifestFileBytes)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}

		total += len(data)
		if total > manifestTotalBytes {
			return nil, fmt.Errorf("the files in %s exceed %d MiB together; move some elsewhere, and apply those after the start",
				given, manifestTotalBytes>>20)
		}
		sources = append(sources, manifest.Source{Name: name, Data: data, Optional: isDirectory})
	}
	return sources, nil
}
