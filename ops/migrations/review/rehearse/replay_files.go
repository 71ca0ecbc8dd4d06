package rehearse

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// The files of a replay can create neither roles nor most extensions. So the server gets those that they name before
// any file runs, and the statements that would create them are left out.

// describeNeed asks for the newest server, with the roles and extensions that the files name.
func (f Folder) describeNeed(steps []lint.ParsedStep) scratchserver.Need {
	need := scratchserver.Need{
		AcceptsNewer:       true,
		AcceptsOtherLocale: true,
		Login:              "postgres",
		JoinsAllRoles:      true,
		Bytes:              maxSmallTableBytes,
		Settings:           map[string]string{"temp_file_limit": "1GB"},
	}

	var roles []string
	if f.IsOfSupabase {
		roles = []string{"anon", "authenticated", "service_role"}
	}
	for _, statement := range listStatements(steps) {
		for _, s := range statement.ExecutedStatements() {
			roles = append(roles, listRoles(s.Node)...)
			need.Extensions = addCreatedExtension(need.Extensions, s.Node.GetCreateExtensionStmt())
		}
	}

	for _, name := range ops.SortedUnique(roles) {
		if !slices.Contains([]string{"", "public", "none"}, name) {
			need.Roles = append(need.Roles, scratchserver.Role{Name: name})
		}
	}
	return need
}

// listRoles may return empty and reserved names.
func listRoles(n *pg.Node) (names []string) {
	if n == nil {
		return nil
	}

	sqltree.WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
		switch part := m.Interface().(type) {
		case *pg.RoleSpec:
			names = append(names, part.GetRolename())
		case *pg.CreateRoleStmt:
			names = append(names, part.GetRole())
		}
	})
	return names
}

// addCreatedExtension accepts a nil statement.
func addCreatedExtension(all []scratchserver.Extension, created *pg.CreateExtensionStmt) []scratchserver.Extension {
	hasName := func(e scratchserver.Extension) bool { return e.Name == created.GetExtname() }
	if created == nil || slices.ContainsFunc(all, hasName) {
		return all
	}

	schema := script.FindOption(created.GetOptions(), "schema").GetArg().GetString_().GetSval()
	return append(all, scratchserver.Extension{Name: created.GetExtname(), Schema: schema})
}

// cannotRun reports whether a statement acts outside the database, or needs a superuser for an extension.
func (r *replayRun) cannotRun(s script.Statement) bool {
	alone := lint.ParsedStep{Script: script.Script{Statements: []script.Statement{s}}}
	return findExternalAccess(alone) != nil || slices.ContainsFunc(standin.ListExtensions(s.Node), r.needsSuperuser)
}

func (r *replayRun) needsSuperuser(extension string) bool {
	return !standin.Exists(extension) && !slices.Contains(r.creatableExtensions, extension)
}

// replaceWithNoOperation keeps the place of a statement in its file and its transaction.
func replaceWithNoOperation(s script.Statement) script.Statement {
	replacement := script.Parse([]byte("RESET application_name")).Statements[0]
	replacement.ForbidsTransaction = s.ForbidsTransaction
	replacement.IsFollowedByCommit = s.IsFollowedByCommit
	return replacement
}
