package errorcause

// migrationKinds are errors of Prisma Migrate. They come first, because they quote other errors. Source: libs/user-
// facing-errors in prisma-engines.
var migrationKinds = []Kind{
	{
		pattern: message(`timed out trying to acquire a postgres advisory lock`, `pg_advisory_lock\(72707369\)`),
		Title:   "Prisma did not get its migration lock",
		Remark: "The server was reached, but another session held the lock: a second migration, or a pooled session that " +
			"kept it.",
		Fix:   "Run the migration again. Give Prisma Migrate a direct URL, because a pooler can keep the lock.",
		Check: CheckMigrationLock, Question: "locks",
	},
	{
		pattern: message(`found failed migrations`),
		codes:   "P3009",
		Title:   "A failed migration stops all later ones",
		Fix: "Undo or finish what the migration did. Then mark it with `prisma migrate resolve`, as rolled back or as " +
			"applied.",
		Check: CheckFailedMigration, Question: "migrate status",
	},
	{
		pattern: message(`a migration failed to apply`),
		codes:   "P3018",
		Title:   "A migration failed",
		Remark:  "Prisma applies no other migration until this one is resolved.",
		Fix: "Undo or finish what the migration did. Then mark it with `prisma migrate resolve`, as rolled back or as " +
			"applied.",
		Check: CheckFailedMigration, Question: "migrate status",
	},
	{
		pattern: message(`database schema is not empty`),
		codes:   "P3005",
		Title:   "Prisma found tables, but no migration history",
		Remark:  "The tables were made without Prisma Migrate, for example with `db push`.",
		Fix:     "Mark the migrations that the tables already have as applied: `prisma migrate resolve --applied`.",
		Check:   CheckMigrationHistory, Question: "migrate status",
	},
	{
		pattern: message(`failed to apply cleanly to the shadow database`),
		codes:   "P3006",
		Title:   "The migrations do not run on an empty database",
		Remark:  "One of them needs something that no earlier migration creates.",
		Fix:     "Add the missing object to a migration, or correct their order.",
	},
	{
		pattern: message(`could not create the shadow database`),
		codes:   "P3014",
		Title:   "Prisma could not create its shadow database",
		Remark:  "Only `prisma migrate dev` needs one.",
		Fix:     "Use `prisma migrate deploy` in builds. For development, set `shadowDatabaseUrl`.",
	},
}
