package neon

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// RowSource makes branches with all rows of a database, on which migrations are rehearsed.
type RowSource struct {
	*Branch
	LiveURL ops.Secret // with the role that runs migrations
}

const (
	// rehearsalBranchTTL is longer than any rehearsal. Then Neon deletes the branch, even if dbbot never starts again.
	rehearsalBranchTTL = 20 * time.Minute
	// orphanCheckTimeout leaves Neon the time to finish other operations before it deletes a branch.
	orphanCheckTimeout = 5 * time.Minute
	// rehearsalRequest is the number in the names of these branches. No request has it.
	rehearsalRequest = 0
)

// rehearsalNamePattern matches the names of these branches. Its group is empty in those of earlier versions, whose owners hold no lock.
var rehearsalNamePattern = lazyregexp.New(`^dbbot-look-0-\d{8}-\d{6}(-[a-z0-9]+)?$`)

// CopyTables creates a branch with the present data. It has its own compute, so it needs no other server, and all tables have their rows.
func (r RowSource) CopyTables(
	ctx context.Context, _ string, _ func(context.Context) (ops.Secret, error), selectTables func(scratchdb.RowOrigin) (scratchdb.TableSelection, error),
) (c scratchdb.Copy, err error) {
	address, fault := connect.ParseAddress(r.LiveURL)
	if fault != nil {
		return c, fault.ErrorFor("migrate_url")
	}
	c.Origin = scratchdb.RowOrigin{At: time.Now(), IsPresent: true}
	if _, err := selectTables(c.Origin); err != nil {
		return c, err
	}
	if err := r.DeleteOrphanedBranches(ctx); err != nil {
		return c, err
	}
	name := restorepoint.TemporaryCopyName(rehearsalRequest, c.Origin.At) + "-" + strings.ToLower(rand.Text()[:6])
	releaseLock, err := scratchdb.HoldOwnerLock(ctx, r.liveOptions(), name)
	if err != nil {
		return c, err
	}
	c.Drop = func(ctx context.Context) error {
		defer releaseLock()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		return r.DeleteCopy(ctx, name)
	}
	err = r.createExpiringBranch(ctx, name)
	if err == nil {
		ops.MarkCrashPoint(ctx, "copied")
		c.URL, err = r.readBranchURL(ctx, name, address)
	}
	if err != nil {
		_ = c.Drop(ctx) // DeleteOrphanedBranches tries again
	}
	return c, err
}

func (r RowSource) liveOptions() connect.Options {
	return connect.Options{
		URL: r.LiveURL, DisplayName: "The live database", URLSetting: "migrate_url", Application: "dbbot rehearsal branch", DedicatedSession: true,
		Settings: map[string]string{"search_path": "pg_catalog", "statement_timeout": "5s", "idle_session_timeout": "0"},
	}
}

// createExpiringBranch branches from the newest data, which needs no history (https://neon.com/docs/guides/branch-expiration).
func (r RowSource) createExpiringBranch(ctx context.Context, name string) error {
	_, live, err := r.listBranchesAndFindLive(ctx)
	if err != nil {
		return err
	}

	create := func(fields map[string]any) error {
		return r.runChange(ctx, func(string) {}, projectChange{
			resultName: "branch", isDone: hasBranch(name), method: http.MethodPost, path: r.projectPath + "/branches",
			body: newBranchBody(fields),
		})
	}
	expiresAt := formatTime(time.Now().Add(rehearsalBranchTTL).Truncate(time.Second))
	err = create(map[string]any{"name": name, "parent_id": live.ID, "expires_at": expiresAt})

	// Neon's SDK limits expires_at to its early access program, and does not say how others are refused. dbbot deletes
	// orphaned branches itself.
	refusals := []int{http.StatusBadRequest, http.StatusForbidden, http.StatusPreconditionFailed, http.StatusUnprocessableEntity}
	if slices.Contains(refusals, rest.RefusalStatus(err)) {
		return create(map[string]any{"name": name, "parent_id": live.ID})
	}
	return err
}

// readBranchURL returns the address of a branch's compute, with the live role and database.
func (r RowSource) readBranchURL(ctx context.Context, name string, live *connect.Address) (ops.Secret, error) {
	past, err := r.ReadHistory(ctx)
	if err != nil {
		return "", err
	}
	password, err := r.ReadCopyPassword(ctx, name, live.Database, live.User)
	if err != nil {
		return "", err
	}
	if password == "" {
		password = ops.Secret(live.Password())
	}
	login := connect.Login{User: live.User, Password: password.Reveal(), Database: live.Database}
	branchURL, err := url.Parse(live.WithoutPooler().ForOtherHost().URLForLogin(login).Reveal())
	if err != nil {
		return "", &ops.Error{Message: "The address of the branch is invalid."} // err contains the password
	}
	for _, copied := range past.Copies {
		if copied.Name == name && copied.Host != "" {
			branchURL.Host = addMissingPort(copied.Host, branchURL.Port())
			return ops.Secret(branchURL.String()), nil
		}
	}
	return "", &ops.Error{Message: "Neon has not created a compute for the branch.", Hint: "Check the limits of your plan."}
}

func addMissingPort(host, port string) string {
	if port == "" || strings.Contains(host, ":") {
		return host
	}
	return net.JoinHostPort(host, port)
}

// DeleteOrphanedBranches deletes the branches of rehearsals whose process has died. It wakes the live database only if there is such a branch.
func (r RowSource) DeleteOrphanedBranches(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, orphanCheckTimeout)
	defer cancel()

	branches, live, err := r.listBranchesAndFindLive(ctx)
	if err != nil {
		return err
	}
	for _, br := range branches {
		isOrphaned, err := r.isOrphaned(ctx, br, live)
		if err == nil && isOrphaned {
			err = r.DeleteCopy(ctx, string(br.Name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r RowSource) isOrphaned(ctx context.Context, br, live branch) (bool, error) {
	groups := rehearsalNamePattern.FindStringSubmatch(string(br.Name))
	switch {
	case groups == nil:
		return false, nil
	case time.Since(br.CreatedAt.Time) > rehearsalBranchTTL:
		return true, nil
	case groups[1] == "" || br.ParentID != live.ID: // the owner holds no lock, or holds it on another branch
		return false, nil
	}
	hasOwner, err := scratchdb.HasLivingOwner(ctx, r.liveOptions(), string(br.Name))
	return !hasOwner, err
}
