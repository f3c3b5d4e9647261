package client

import (
	"context"
	"slices"
	"strings"
)

// TransitMounts returns the sorted paths at which a node serves Vault's transit API, without final slashes. It returns
// ErrNotFound if the node's Vault-compatible API is disabled.
func (c *Client) TransitMounts(ctx context.Context) ([]string, error) {
	type mounts struct {
		Data map[string]struct {
			Type string `json:"type"`
		} `json:"data"`
	}
	response, err := get[mounts](ctx, c, endpoint{path: "/v1/sys/mounts"})
	if err != nil {
		return nil, err
	}

	var paths []string
	for path, mount := range response.Data {
		if mount.Type == "transit" {
			paths = append(paths, strings.TrimSuffix(path, "/"))
		}
	}
	slices.Sort(paths)
	return paths, nil
}
