package main

import (
	"errors"
	"strings"

	"cryptoserve/api/omission"
	"cryptoserve/engine/sys/userfile"
)

// checkOmissions rejects a user's JSON file if it omits a protection of the stored record. The server cannot tell,
// because decoding turns an omitted member into a zero. The file replaces the named member, or else the whole record.
func checkOmissions(file []byte, member string, stored any) error {
	var decoded omission.Document
	if err := userfile.JSON(file, &decoded); err != nil {
		return err
	}

	request, requestErr := omission.Of(decoded)
	before, storedErr := omission.Of(stored)
	if err := errors.Join(requestErr, storedErr); err != nil {
		return err
	}
	if member != "" {
		request = omission.Document{member: request}
		before = omission.Document{member: before[member]}
	}

	var problems []string
	for _, m := range omission.Find(request, before, nil) {
		problems = append(problems, m.Path+" "+m.Detail())
	}
	if len(problems) > 0 {
		return errors.New("nothing was changed: " + strings.Join(problems, "; "))
	}
	return nil
}
