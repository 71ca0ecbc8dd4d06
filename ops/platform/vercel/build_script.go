package vercel

// FindMigrationCommand returns the command with which a line of a build script changes a database, or an empty string.
func FindMigrationCommand(script string) string { return migrationCommandPattern.FindString(script) }
