package postgres

import "context"

// ReadCatalogRevision returns a text that stays the same while the schema, the privileges and the roles do. It is empty
// if dbbot cannot tell, also on a replica, which may be behind.
func (r *Reader) ReadCatalogRevision(ctx context.Context, database string) string {
	var revision Reading[string]
	header := r.RunQueries(ctx, database, QueryInto("catalog_revision", &revision).AsRoutine())
	if header.Server.Fault != nil || header.Server.Value.Replica {
		return ""
	}
	return revision.Value
}
