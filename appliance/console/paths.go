package console

import (
	"maps"
	"slices"
)

// Paths returns the http.ServeMux pattern of every view and operation form, so that a caller can check that it has
// covered them all.
func Paths() []string {
	var paths []string
	for _, v := range views() {
		paths = append(paths, basePath+"/"+v.path)
	}
	for _, name := range slices.Sorted(maps.Keys(operationsByName)) {
		paths = append(paths, operationPath+name+"/{target...}")
	}
	return paths
}
