package preflight

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
)

// mayExceedCatalogueSQL is true if a provider lets the role create extensions that the catalogue reserves for
// superusers.
const mayExceedCatalogueSQL = `SELECT /* dbbot */ current_setting('extwlist.extensions', true) IS NOT NULL
	OR EXISTS (SELECT FROM pg_roles WHERE pg_has_role(oid, 'MEMBER')
		AND rolname IN ('neon_superuser', 'rds_superuser', 'cloudsqlsuperuser', 'alloydbsuperuser', 'azure_pg_admin'))`

// DescribeUnrestorableExtensions returns sentences about the extensions that rows may need, and that the role of url
// cannot create. It returns "" if there are none. It asks only about those that o omits, and it only reads.
func (o Omissions) DescribeUnrestorableExtensions(
	ctx context.Context, url ops.Secret, b backup.Backup,
) (string, error) {
	isNeeded := func(e backup.Extension) bool {
		_, isRestricted := o.extensions[e.Name]
		return isRestricted && MayRowsNeedExtension(e.Name)
	}
	b.Contents.Extensions = ops.Filter(b.Contents.Extensions, isNeeded)
	if len(b.Contents.Extensions) == 0 {
		return "", nil
	}

	server, err := dbserver.Connect(ctx, restore.Target{URL: url}, "dbbot")
	if err != nil {
		return "", err
	}
	defer server.Close()

	refused, err := listRefusedExtensions(ctx, server, b)
	if err != nil || len(refused) == 0 {
		return "", err
	}
	names, pronoun := nameExtensions(refused)
	return "A real restore would lack " + names + ", because the role " + ops.PrintableName(server.Role) +
		" cannot create " + pronoun + ". Use a role in restore_url that can.", nil
}

func listRefusedExtensions(ctx context.Context, server *dbserver.Server, b backup.Backup) (names []string, _ error) {
	omitted, err := FindOmissions(ctx, server, b)
	if err != nil || len(omitted.extensions) == 0 {
		return nil, err
	}

	var mayExceedCatalogue bool
	if err := server.Conn.QueryRow(ctx, mayExceedCatalogueSQL).Scan(&mayExceedCatalogue); err != nil {
		return nil, err
	}

	for name, isInstalled := range omitted.extensions {
		isAllowed := isInstalled && (mayExceedCatalogue || server.IsSupabase)
		if !isAllowed {
			names = append(names, ops.PrintableName(name))
		}
	}
	slices.Sort(names)
	return names, nil
}
