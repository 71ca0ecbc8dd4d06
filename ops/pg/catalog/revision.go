package catalog

import _ "embed"

// RevisionSQL selects a text that stays the same only while the schema, the privileges and the roles do.
//
// Each such change adds or removes a row of a catalogue, or gives one a new xmin. VACUUM and ANALYZE do neither. The
// query reads all catalogues of the database, so it needs no list of the kinds of objects. It takes no lock on the
// application's tables. It has no comments, because other queries include it.
//
//go:embed revision.sql
var RevisionSQL string
