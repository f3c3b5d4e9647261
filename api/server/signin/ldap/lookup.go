package ldap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	goldap "github.com/go-ldap/ldap/v3"

	"cryptoserve/engine/service/users"
)

// A lookup uses one connection for every usersPerConnection users, and at most maxLookupConnections.
const (
	usersPerConnection   = 4
	maxLookupConnections = 8
)

// maxFailures is the number of consecutive connection failures at which a lookup gives up on a server.
const maxFailures = 3

// errNoUsers makes a lookup try the next server, because this one may be a replica that is being rebuilt.
var errNoUsers = errors.New("the server returns none of the known users")

// Lookup implements users.Directory. It starts at the first server, so that logins return to a server that has recovered.
func (d *Directory) Lookup(ctx context.Context, subjects []string) ([]users.DirectoryUser, error) {
	unchecked := slices.Repeat([]users.DirectoryUser{{Unchecked: true}}, len(subjects))
	entries := slices.Clone(unchecked)
	var allMissing []users.DirectoryUser
	err := d.withServer(ctx, 0, func(c *conn) error {
		if err := d.inspect(c); err != nil {
			return err
		}
		if err := d.lookUpAll(ctx, c, subjects, entries); err != nil {
			return err
		}
		d.recheck(ctx, c, subjects, entries)
		if len(entries) > 1 && !slices.ContainsFunc(entries, func(u users.DirectoryUser) bool { return !u.Missing() }) {
			allMissing, entries = entries, slices.Clone(unchecked)
			return errNoUsers
		}
		return nil
	})
	switch {
	case err == nil, slices.ContainsFunc(entries, isChecked):
		return entries, err
	case allMissing != nil:
		return allMissing, nil
	}
	return nil, err
}

func isChecked(u users.DirectoryUser) bool { return !u.Unchecked }

func isAbsent(u users.DirectoryUser) bool { return u.Unchecked || u.Missing() }

// Problems implements users.Directory.
func (d *Directory) Problems() []string {
	if list := d.problems.Load(); list != nil {
		return *list
	}
	return nil
}

// inspect verifies that the service account can read the mapped groups and at least one user other than itself.
func (d *Directory) inspect(c *conn) error {
	_, missing, err := d.readGroups(c)
	if err != nil {
		return err
	}
	var problems []string
	for _, group := range missing {
		problems = append(problems, fmt.Sprintf("role_mapping: the group %q does not exist, does not match "+
			"group_filter, or cannot be read by the service account", group))
	}
	filter := "(&" + d.cfg.UserFilter + "(" + d.cfg.IDAttribute + "=*))"
	entries, err := c.search(d.cfg.BaseDN, goldap.ScopeWholeSubtree, filter, 1, noAttributes)
	switch {
	case errors.Is(err, errTooMany), isRefusal(err): // a server may refuse so broad a search
	case err != nil:
		return err
	case len(entries) == 0 || sameDN(entries[0].DN, d.cfg.BindDN):
		problems = append(problems, "base_dn: the service account finds no user who matches user_filter and has "+
			"id_attribute")
	}
	d.problems.Store(&problems)
	return nil
}

func sameDN(a, b string) bool {
	a, errA := foldDN(a)
	b, errB := foldDN(b)
	return errA == nil && errB == nil && a == b
}

// recheck looks up the absent users again if others are present, and all users if one of those has vanished too.
// Otherwise permissions that are lost or restored during a lookup would look like the removal of some users.
func (d *Directory) recheck(ctx context.Context, c *conn, subjects []string, entries []users.DirectoryUser) {
	present := slices.IndexFunc(entries, func(u users.DirectoryUser) bool { return !isAbsent(u) })
	if present < 0 || !slices.ContainsFunc(entries, isAbsent) {
		return
	}
	second := slices.Clone(entries)
	_ = c.sibling().run(ctx, func(c *conn) error { // after a failure, the first results stand
		witness, err := d.lookUp(c, subjects[present])
		if err != nil {
			return err
		}
		for i := range second {
			second[i].Unchecked = witness.Missing() || isAbsent(second[i])
		}
		return d.lookUpAll(ctx, c, subjects, second)
	})
	for i := range second {
		if !second[i].Unchecked {
			entries[i] = second[i]
		}
	}
}

// lookUpAll fills in the unchecked users, in order, over c and further connections to the same server. A user whose
// searches fail stays unchecked. That is an error only if it happens to all of several users, or the server is down.
func (d *Directory) lookUpAll(ctx context.Context, c *conn, subjects []string, entries []users.DirectoryUser) error {
	pending := make(chan int, len(entries))
	for i := range entries {
		if entries[i].Unchecked {
			pending <- i
		}
	}
	close(pending)
	userErrs := make([]error, len(entries))
	work := func(c *conn) error {
		failures := 0
		drain := func(c *conn) error {
			for i := range pending {
				switch user, err := d.lookUp(c, subjects[i]); {
				case err == nil:
					entries[i], failures = user, 0
				case isRefusal(err):
					userErrs[i] = err
				default:
					userErrs[i] = err
					return err
				}
			}
			return nil
		}
		err := drain(c)
		for failures++; err != nil && failures < maxFailures; failures++ {
			err = c.sibling().run(ctx, drain)
		}
		return err
	}
	errs := make([]error, min(1+len(pending)/usersPerConnection, maxLookupConnections))
	var workers sync.WaitGroup
	for n := 1; n < len(errs); n++ {
		workers.Go(func() {
			// If the server accepts no further connection, the others do the work.
			_ = c.sibling().run(ctx, func(c *conn) error { errs[n] = work(c); return nil })
		})
	}
	errs[0] = work(c)
	workers.Wait()
	if len(entries) > 1 && !slices.ContainsFunc(entries, isChecked) {
		errs = append(errs, userErrs[0])
	}
	return cmp.Or(errs...)
}

func (d *Directory) lookUp(c *conn, subject string) (users.DirectoryUser, error) {
	entry, user, err := c.findUser(equals(d.cfg.IDAttribute, idOf(subject)))
	if err == nil && user.Denied == "" {
		err = d.assignRoles(c, entry, &user)
	}
	return user, err
}
